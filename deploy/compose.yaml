# Three nodes that form a cluster; the compose.yaml in the root of the tree extends them. All have the same settings, and
# each finds its id by its own address among STELED_PEERS. docs/deploy.md lists the addresses and variables.
x-node: &node
  image: ${STELE_IMAGE:-stele}
  pull_policy: never # the name stele in a public registry is not ours
  environment:
    STELED_PEERS: node1:7835,node2:7835,node3:7835
    # Two ways in. What a client is told depends on the one by which it came; nodes use the first.
    STELED_LISTENERS: INSIDE://:7835,OUTSIDE://:7836
    STELED_ADVERTISED_LISTENERS: INSIDE://node{node.id}:7835,OUTSIDE://127.0.0.1:${STELE_PORTS:-784}{node.id}
    STELED_INTER_BROKER_LISTENER_NAME: INSIDE
    STELED_HTTP_LISTENER: 0.0.0.0:7837
    # The console may show records: its port is published on loopback only, like the one for clients.
    STELED_HTTP_CONSOLE_RECORDS: always
  # The name of a node that is down is asked for elsewhere: not for long.
  dns_opt: ["timeout:1", "attempts:1"]
  restart: unless-stopped
  stop_grace_period: 30s

services:
  node1:
    <<: *node
    # Only one service builds the image, because concurrent builds of one name can fail.
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    ports: ["127.0.0.1:${STELE_PORTS:-784}1:7836", "127.0.0.1:${STELE_PORTS:-784}4:7837"]
    volumes: ["node1:/var/lib/stele"]
  node2:
    <<: *node
    ports: ["127.0.0.1:${STELE_PORTS:-784}2:7836", "127.0.0.1:${STELE_PORTS:-784}5:7837"]
    volumes: ["node2:/var/lib/stele"]
  node3:
    <<: *node
    ports: ["127.0.0.1:${STELE_PORTS:-784}3:7836", "127.0.0.1:${STELE_PORTS:-784}6:7837"]
    volumes: ["node3:/var/lib/stele"]

volumes:
  node1:
  node2:
  node3:
