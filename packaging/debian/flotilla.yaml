# The settings of this node. `man flotillad` lists them all. To check this file:
#
#   flotillad --config /etc/flotilla/flotilla.yaml --check-config

# These two make a cluster of one node, on loopback.
node-id: 1
data-dir: /var/lib/flotilla

# For a larger cluster, give each node its own node-id and set these before the first start.
# `insecure` accepts that whoever reaches the ports can read and change everything.
#
# join: [node1:6171, node2:6171, node3:6171]
# listen-client: 0.0.0.0:6170
# listen-peer: 0.0.0.0:6171
# advertise-client: node1:6170
# advertise-peer: node1:6171
# listen-redis: 0.0.0.0:6173
# advertise-redis: node1:6173
# listen-redis-cluster: 0.0.0.0:6174
# insecure: true
