# The nodes. docs/kubernetes.md is the guide.
#
# There is no "replicas" here on purpose: applying this file again would undo "kubectl scale", and
# stop nodes that hold data.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flotilla
  labels: &node
    app.kubernetes.io/name: flotilla
    app.kubernetes.io/component: node
spec:
  serviceName: flotilla-nodes
  # No node is ready without the others, so the default would wait for the first pod for ever.
  podManagementPolicy: Parallel
  selector:
    matchLabels: *node
  template:
    metadata:
      labels: *node
    spec:
      automountServiceAccountToken: false
      # The variables of the service "flotilla" would share their prefix with the node's settings.
      enableServiceLinks: false
      # This covers the preStop hook, --stop-timeout, and the five seconds that a node adds to it.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 6170
        runAsGroup: 6170
        # The volume and the secret belong to root. The node reaches both through this group.
        fsGroup: 6170
        # The default would visit every file at each start, and open it to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: *node
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          # A volume ties its pod to a zone, so a bad first choice would be permanent.
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: *node
      containers:
        - name: flotilla
          image: flotilla:latest
          command:
            - sh
            - -ec
            - |
              # Ids count from 1. A pod that has lost its volume gets a new id from the ConfigMap.
              id=$((${POD##*-} + 1))
              if [ -e "/etc/flotilla/node-ids/$POD" ]; then
                id=$(cat "/etc/flotilla/node-ids/$POD")
              fi
              exec flotillad --node-id="$id" ${ZONE:+--zone="$ZONE"} "$@"
            - sh
          args:
            # The root of the volume belongs to root, so the node cannot make it private.
            - --data-dir=/var/lib/flotilla/data
            # The first three pods bootstrap the cluster. The list stays as it is when it grows.
            - --join=flotilla-0.$(DOMAIN):6171,flotilla-1.$(DOMAIN):6171,flotilla-2.$(DOMAIN):6171
            # [::] includes IPv4, and works on a kernel without IPv6 too.
            - --listen-client=[::]:6170
            - --listen-peer=[::]:6171
            - --listen-http=[::]:6172
            - --listen-redis=[::]:6173
            - --listen-redis-cluster=[::]:6174
            - --advertise-client=$(POD).$(DOMAIN):6170
            - --advertise-peer=$(POD).$(DOMAIN):6171
            - --advertise-http=$(POD).$(DOMAIN):6172
            - --advertise-redis=$(POD).$(DOMAIN):6173
            # The console refuses names that it does not know.
            - --http.hosts=flotilla,flotilla.$(NAMESPACE),flotilla.$(NAMESPACE).svc,flotilla.$(NAMESPACE).svc.cluster.local,$(POD).$(DOMAIN).cluster.local
            # The memory budget is half of the container's limit.
            - --nodes-per-host=1
            - --tls.dir=/etc/flotilla/certs
            - --tls.require-client-cert
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: DOMAIN, value: flotilla-nodes.$(NAMESPACE).svc}
            # Kubernetes 1.35 and later copy this label from the machine. Before that it is empty.
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # These two are for the CLI in "kubectl exec".
            - {name: FLOTILLA_CERTS, value: /etc/flotilla/certs}
            - {name: FLOTILLA_USER, value: root}
          ports:
            - {name: client, containerPort: 6170}
            - {name: peer, containerPort: 6171}
            - {name: http, containerPort: 6172}
            - {name: redis, containerPort: 6173}
            - {name: redis-cluster, containerPort: 6174}
          # A node is alive while it reads its log or waits for others, so it needs no startup probe.
          livenessProbe:
            httpGet: {scheme: HTTPS, port: http, path: /livez}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A rollout stops the next pod as soon as this one is ready. minReadySeconds would not
          # delay that, because many versions ignore it for Parallel pods (kubernetes#119234).
          readinessProbe:
            httpGet: {scheme: HTTPS, port: http, path: "/readyz?caught_up"}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            # The service stops sending new connections here before the node closes its ports.
            preStop:
              sleep: {seconds: 5}
          # There is no CPU limit, because a throttled node delays its heartbeats.
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # A node that cannot start says why in its last three lines.
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
            - {name: node-ids, mountPath: /etc/flotilla/node-ids, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: flotilla-certs, defaultMode: 0440}
        - name: node-ids
          configMap: {name: flotilla-node-ids}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 30Gi}
