# Any two nodes may hold two of a shard's three replicas, so only one may be evicted at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla
  labels: &node
    app.kubernetes.io/name: flotilla
    app.kubernetes.io/component: node
spec:
  maxUnavailable: 1
  selector:
    matchLabels: *node
