# Three nodes on one machine, and two more with "--profile five". Works with docker-compose 1.29 and
# with Compose v2. docs/docker.md is the guide.
#
#   docker-compose up -d --build
#   eval "$(scripts/env compose)"     # certificates and settings for programs on the host
#   flotilla cluster health
#
# Published ports are bound to loopback. Every port requires TLS and a client certificate.

x-node: &node
  image: flotilla:${FLOTILLA_TAG:-latest}
  # "certs" builds it for all. Compose v2 fails if several services build one image at once.
  pull_policy: never
  environment:
    FLOTILLA_DATA_DIR: /var/lib/flotilla
    FLOTILLA_JOIN: node1:6171,node2:6171,node3:6171
    FLOTILLA_INITIAL_NODES: "3"
    FLOTILLA_LISTEN_CLIENT: 0.0.0.0:6170
    FLOTILLA_LISTEN_PEER: 0.0.0.0:6171
    FLOTILLA_LISTEN_HTTP: 0.0.0.0:6172
    FLOTILLA_LISTEN_REDIS: 0.0.0.0:6173
    # Unset unless your shell sets it: cluster clients on the host cannot reach a second port.
    FLOTILLA_LISTEN_REDIS_CLUSTER:
    # The HTTP port is published and guarded exactly as the client port is.
    FLOTILLA_HTTP_KEYS: "true"
    FLOTILLA_TLS_DIR: /etc/flotilla/certs
    FLOTILLA_TLS_MODE: ${TLS:-require}
    FLOTILLA_TLS_REQUIRE_CLIENT_CERT: "true"
    FLOTILLA_INSECURE: ${INSECURE:-false}
    # These two are for the CLI inside a container.
    FLOTILLA_CERTS: /etc/flotilla/certs
    FLOTILLA_USER: root
  depends_on:
    certs:
      condition: service_completed_successfully
  healthcheck:
    # Of this node alone: "flotilla cluster status" fails when any other is down.
    test:
      - CMD
      - bash
      - -c
      - >-
        cd "$$FLOTILLA_CERTS" && printf 'GET /readyz HTTP/1.0\r\n\r\n' |
        openssl s_client -quiet -connect 127.0.0.1:6172 -CAfile ca.crt
        -cert client-root.crt -key client-root.key 2>&1 | grep -q '^HTTP/1.1 200'
    interval: 2s
    timeout: 5s
    retries: 15
    start_period: 10s
  restart: unless-stopped
  # Long enough to hand leadership over and to close the log.
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  # Renews all certificates with every "up". It alone sees the CA's key.
  certs:
    image: flotilla:${FLOTILLA_TAG:-latest}
    pull_policy: never
    build:
      context: .
      args:
        PREBUILT: ${PREBUILT:-.}
    entrypoint:
      - bash
      - -ec
      - |
        cert() { flotilla cert "$$@" --certs /etc/flotilla/certs --ca-key ~/ca.key; }
        [ -e ~/ca.key ] || cert ca
        for n in 1 2 3 4 5; do cert node $$n node$$n; done
        cert client root
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    volumes:
      - authority:/var/lib/flotilla
      - certs:/etc/flotilla/certs
  node1:
    <<: *node
    hostname: node1
    command:
      - --node-id=1
      - --advertise-client=node1:6170
      - --advertise-peer=node1:6171
      - --advertise-http=node1:6172
      - --advertise-redis=node1:6173
    ports:
      - 127.0.0.1:${NODE1_CLIENT_PORT:-6170}:6170
      - 127.0.0.1:${NODE1_HTTP_PORT:-6172}:6172
      - 127.0.0.1:${NODE1_REDIS_PORT:-6173}:6173
    volumes:
      - node1:/var/lib/flotilla
      - certs:/etc/flotilla/certs:ro
  node2:
    <<: *node
    hostname: node2
    command:
      - --node-id=2
      - --advertise-client=node2:6170
      - --advertise-peer=node2:6171
      - --advertise-http=node2:6172
      - --advertise-redis=node2:6173
    ports:
      - 127.0.0.1:${NODE2_CLIENT_PORT:-6270}:6170
      - 127.0.0.1:${NODE2_HTTP_PORT:-6272}:6172
      - 127.0.0.1:${NODE2_REDIS_PORT:-6273}:6173
    volumes:
      - node2:/var/lib/flotilla
      - certs:/etc/flotilla/certs:ro
  node3:
    <<: *node
    hostname: node3
    command:
      - --node-id=3
      - --advertise-client=node3:6170
      - --advertise-peer=node3:6171
      - --advertise-http=node3:6172
      - --advertise-redis=node3:6173
    ports:
      - 127.0.0.1:${NODE3_CLIENT_PORT:-6370}:6170
      - 127.0.0.1:${NODE3_HTTP_PORT:-6372}:6172
      - 127.0.0.1:${NODE3_REDIS_PORT:-6373}:6173
    volumes:
      - node3:/var/lib/flotilla
      - certs:/etc/flotilla/certs:ro
  node4:
    <<: *node
    profiles: [five]
    hostname: node4
    command:
      - --node-id=4
      - --advertise-client=node4:6170
      - --advertise-peer=node4:6171
      - --advertise-http=node4:6172
      - --advertise-redis=node4:6173
    ports:
      - 127.0.0.1:${NODE4_CLIENT_PORT:-6470}:6170
      - 127.0.0.1:${NODE4_HTTP_PORT:-6472}:6172
      - 127.0.0.1:${NODE4_REDIS_PORT:-6473}:6173
    volumes:
      - node4:/var/lib/flotilla
      - certs:/etc/flotilla/certs:ro
  node5:
    <<: *node
    profiles: [five]
    hostname: node5
    command:
      - --node-id=5
      - --advertise-client=node5:6170
      - --advertise-peer=node5:6171
      - --advertise-http=node5:6172
      - --advertise-redis=node5:6173
    ports:
      - 127.0.0.1:${NODE5_CLIENT_PORT:-6570}:6170
      - 127.0.0.1:${NODE5_HTTP_PORT:-6572}:6172
      - 127.0.0.1:${NODE5_REDIS_PORT:-6573}:6173
    volumes:
      - node5:/var/lib/flotilla
      - certs:/etc/flotilla/certs:ro

volumes:
  authority:
  certs:
  node1:
  node2:
  node3:
  node4:
  node5:
