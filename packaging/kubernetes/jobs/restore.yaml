# Restores the newest restore point into an empty cluster. This file has a directory of its own so
# that applying the other manifests does not run it.
apiVersion: batch/v1
kind: Job
metadata:
  name: flotilla-restore
  labels: &labels
    app.kubernetes.io/name: flotilla
    app.kubernetes.io/component: restore
spec:
  backoffLimit: 2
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
        - name: restore
          image: flotilla:latest
          command:
            - sh
            - -ec
            - |
              flotilla backup restore /backups/current
              # The restored cluster cannot add to the old backup, so the next job starts a new one.
              mv /backups/current "/backups/restored-$(date -u +%Y%m%dT%H%M%SZ)"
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
