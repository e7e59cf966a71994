# An example: a secure cluster of three containers on one host.
# deploy/docs/reference/containers.md says how to make the image and the cluster file.
x-machine: &machine
  image: quorate
  pull_policy: never
  command: [run, /run/secrets/cluster]
  secrets: [cluster]
  restart: unless-stopped
  stop_grace_period: 3m
  environment:
    # Each node would otherwise size its caches as if it had the host to itself.
    QUORATE_NODE_MEMORY_BYTES: "1073741824"
  healthcheck:
    test: [CMD, curl, -fs, "http://127.0.0.1:8080/readyz?quorum=1"]
    interval: 5s
    start_period: 2m

services:
  node-1:
    <<: *machine
    hostname: node-1
    ports: ["127.0.0.1:7443:7443"]
    volumes: ["node-1:/var/lib/quorate"]
  node-2:
    <<: *machine
    hostname: node-2
    ports: ["127.0.0.1:7444:7443"]
    volumes: ["node-2:/var/lib/quorate"]
  node-3:
    <<: *machine
    hostname: node-3
    ports: ["127.0.0.1:7445:7443"]
    volumes: ["node-3:/var/lib/quorate"]

volumes:
  node-1:
  node-2:
  node-3:

secrets:
  cluster:
    file: ./private/cluster.secret
