apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: flotilla-backups
  labels:
    app.kubernetes.io/name: flotilla
    app.kubernetes.io/component: backup
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 100Gi}
---
# Adds a restore point every hour, keeps those of a week, and checks the newest.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: flotilla-backup
  labels: &labels
    app.kubernetes.io/name: flotilla
    app.kubernetes.io/component: backup
spec:
  schedule: "0 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # No job starts while another is active, so one that hangs or stays pending must end.
      activeDeadlineSeconds: 10800
      template:
        metadata:
          # The services and the disruption budget must not take this pod for a node.
          labels: *labels
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 6170
            runAsGroup: 6170
            fsGroup: 6170
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: flotilla:latest
              command:
                - sh
                - -ec
                - |
                  flotilla backup create /backups/current
                  flotilla backup prune /backups/current --keep-within 7d
                  flotilla backup verify /backups/current
              env:
                - name: NAMESPACE
                  valueFrom:
                    fieldRef: {fieldPath: metadata.namespace}
                - {name: FLOTILLA_ENDPOINTS, value: "flotilla.$(NAMESPACE).svc:6170"}
                - {name: FLOTILLA_CERTS, value: /etc/flotilla/certs}
                - {name: FLOTILLA_USER, value: root}
              resources:
                requests: {cpu: 500m, memory: 1Gi}
                limits: {memory: 1Gi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: scratch, mountPath: /var/tmp}
                - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: flotilla-backups}
            # The CLI rebuilds one shard at a time here.
            - name: scratch
              emptyDir: {}
            - name: certs
              secret:
                secretName: flotilla-certs
                defaultMode: 0440
                items:
                  - {key: ca.crt, path: ca.crt}
                  - {key: client-root.crt, path: client-root.crt}
                  - {key: client-root.key, path: client-root.key}
