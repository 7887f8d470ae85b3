# Gives each pod the name POD.flotilla-nodes.NAMESPACE.svc, which its node advertises.
apiVersion: v1
kind: Service
metadata:
  name: flotilla-nodes
  labels: &node
    app.kubernetes.io/name: flotilla
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  # A node becomes ready only after the other nodes have reached it by this name.
  publishNotReadyAddresses: true
  selector: *node
  ports:
    - {name: peer, port: 6171, targetPort: peer}
    - {name: redis-cluster, port: 6174, targetPort: redis-cluster}
---
# The address for applications. It leads to the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: flotilla
  labels: &node
    app.kubernetes.io/name: flotilla
    app.kubernetes.io/component: node
spec:
  selector: *node
  ports:
    - {name: client, port: 6170, targetPort: client}
    - {name: http, port: 6172, targetPort: http}
    - {name: redis, port: 6173, targetPort: redis}
