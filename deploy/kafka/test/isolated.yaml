# Three dedicated controllers and three brokers, which have no controller listener.
x-quorum: &quorum
  CLUSTER_ID: c3RlbGUtaXNvbGF0ZWQtNg
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@node1:9093,2@node2:9093,3@node3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
x-controller: &controller
  <<: *quorum
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: CONTROLLER://:9093
x-broker: &broker
  <<: *quorum
  KAFKA_PROCESS_ROLES: broker
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_LISTENERS: INSIDE://:9094,OUTSIDE://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT

services:
  node1:
    image: stele-kafka
    environment: { <<: *controller, KAFKA_NODE_ID: 1 }
  node2:
    image: stele-kafka
    environment: { <<: *controller, KAFKA_NODE_ID: 2 }
  node3:
    image: stele-kafka
    environment: { <<: *controller, KAFKA_NODE_ID: 3 }
  node4:
    image: stele-kafka
    ports: ["127.0.0.1:17851:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 4
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node4:9094,OUTSIDE://127.0.0.1:17851
  node5:
    image: stele-kafka
    ports: ["127.0.0.1:17852:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 5
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node5:9094,OUTSIDE://127.0.0.1:17852
  node6:
    image: stele-kafka
    ports: ["127.0.0.1:17853:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 6
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node6:9094,OUTSIDE://127.0.0.1:17853
