# One node:    docker compose up --detach --wait
# Three nodes: docker compose --profile cluster up --detach --wait
# Stop either: docker compose --profile '*' down
#
# Only the public listener is published. Containers on this network reach the admin API on
# port 8081 and NATS on port 4222.
name: statuswire

x-node: &node
  image: &image ${STATUSWIRE_IMAGE:-statuswire:dev}
  restart: unless-stopped
  depends_on:
    init: { condition: service_completed_successfully }
  environment:
    STATUSWIRE_KEYS: /run/statuswire/keys
    STATUSWIRE_ADMIN_HTTP: 0.0.0.0:8081
    STATUSWIRE_NATS_LISTEN: 0.0.0.0:4222
  # The server rejects a secret in a world-readable file. Compose gives configs to root's group;
  # setting their uid or gid instead fails on Docker 27 for an image whose user has a group.
  group_add: ["0"]
  configs:
    - &settings { source: settings, target: /etc/statuswire/statuswire.conf, mode: 0440 }
  healthcheck:
    test: [CMD, statuswire, health]
    interval: 5s
    start_period: 2m
  stop_grace_period: 30s # the default shutdown takes at most 22 seconds
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 65536

x-cluster-node: &cluster-node
  <<: *node
  profiles: [cluster]
  configs:
    - *settings
    - { source: cluster, target: /etc/statuswire/nats.conf, mode: 0440 }

services:
  # Creates the keys that all nodes share, unless they exist.
  init:
    image: *image
    build: ..
    command: [init]
    network_mode: none
    cap_drop: [ALL]
    volumes: ["keys:/var/lib/statuswire"]

  statuswire:
    <<: *node
    profiles: ["", single] # the empty name is active when no profile is chosen
    ports: ["${STATUSWIRE_BIND:-127.0.0.1}:8080:8080"]
    volumes: ["data:/var/lib/statuswire", "keys:/run/statuswire:ro"]

  # The host name is the node's name, which must not change.
  node1:
    <<: *cluster-node
    hostname: node1
    ports: ["${STATUSWIRE_BIND:-127.0.0.1}:8080:8080"]
    volumes: ["node1:/var/lib/statuswire", "keys:/run/statuswire:ro"]
  node2:
    <<: *cluster-node
    hostname: node2
    ports: ["${STATUSWIRE_BIND:-127.0.0.1}:8081:8080"]
    volumes: ["node2:/var/lib/statuswire", "keys:/run/statuswire:ro"]
  node3:
    <<: *cluster-node
    hostname: node3
    ports: ["${STATUSWIRE_BIND:-127.0.0.1}:8082:8080"]
    volumes: ["node3:/var/lib/statuswire", "keys:/run/statuswire:ro"]

configs:
  # statuswire.conf: add your settings here.
  settings:
    content: |
      allowed_origins: []
  cluster:
    content: |
      server_name: $$HOSTNAME
      cluster {
        name: statuswire
        listen: "0.0.0.0:6222"
        routes: ["nats://node1:6222", "nats://node2:6222", "nats://node3:6222"]
      }

volumes:
  keys:
  data:
  node1:
  node2:
  node3:
