# docker compose -f deploy/compose.yaml up --build
#
# Starts three nodes. On this machine, clients reach them at 127.0.0.1:8848, 127.0.0.1:8858 and 127.0.0.1:8868. gRPC clients add 1000 to
# these ports themselves.
#
# Clients outside the compose network work, but 1.x clients get no UDP pushes there and poll for changes. Run them in the same network
# to get pushes.
x-node: &node
  # The service `key` builds the image. Several builds of one tag can fail with "already exists".
  image: muster
  pull_policy: never
  restart: unless-stopped
  depends_on:
    key: { condition: service_completed_successfully }
  # Must be longer than the sum of the [shutdown] settings.
  stop_grace_period: 60s
  healthcheck:
    test: ["CMD-SHELL", "curl -fsS http://127.0.0.1:8848/health/ready > /dev/null"]
    interval: 2s
    timeout: 2s
    retries: 15
    start_period: 30s

x-environment: &environment
  MUSTER_MEMBERS: 1@node1:8848,2@node2:8848,3@node3:8848
  MUSTER_PEER__CLUSTER_KEY: /etc/muster/key/cluster.key
  # Everybody who can connect may do everything. The ports below are open to this machine only. For other machines, remove this line,
  # and create users as in docs/operations/access-control.md.
  MUSTER_ACCESS__MODE: open
  # To use TLS for clients, put the certificate and the key into the folder ./tls and add "./tls:/etc/muster/tls:ro" to the volumes of
  # each node. MUSTER_TLS__HTTP "off" keeps HTTP unencrypted. Without it, the health check must use https and --cacert.
  # MUSTER_TLS__CERTIFICATE: /etc/muster/tls/tls.crt
  # MUSTER_TLS__KEY: /etc/muster/tls/tls.key
  # MUSTER_TLS__HTTP: "off"
  # To encrypt the data, add "FOLDER:/etc/muster/storage:ro" to the volumes of each node. The folder belongs on another disk than the
  # data, and has a file storage.key that user 8848 can read. See docs/features/encryption.md.
  # MUSTER_STORAGE__KEY_FILE: /etc/muster/storage/storage.key

services:
  # Makes the shared key of the nodes at the first start.
  key:
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    image: muster
    entrypoint: ["/bin/sh", "-c", "[ -s cluster.key ] || muster key new > cluster.key"]
    working_dir: /var/lib/muster
    volumes: ["key:/var/lib/muster"]
    healthcheck: { disable: true }
  node1:
    <<: *node
    environment:
      <<: *environment
      MUSTER_ID: 1
    ports: ["127.0.0.1:8848:8848", "127.0.0.1:9848:9848"]
    volumes: ["node1:/var/lib/muster", "key:/etc/muster/key:ro"]
  node2:
    <<: *node
    environment:
      <<: *environment
      MUSTER_ID: 2
    ports: ["127.0.0.1:8858:8848", "127.0.0.1:9858:9848"]
    volumes: ["node2:/var/lib/muster", "key:/etc/muster/key:ro"]
  node3:
    <<: *node
    environment:
      <<: *environment
      MUSTER_ID: 3
    ports: ["127.0.0.1:8868:8848", "127.0.0.1:9868:9848"]
    volumes: ["node3:/var/lib/muster", "key:/etc/muster/key:ro"]

volumes:
  key:
  node1:
  node2:
  node3:
