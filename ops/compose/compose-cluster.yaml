# Three nodes of Strongroom and three members of etcd, on one machine. Clients can use any of the
# ports 7000 to 7002. docs/install.md shows how to create `kek` and `.env`.
x-container: &container
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

x-node: &node
  <<: *container
  image: ${IMAGE:-localhost/strongroom:0.0.0}
  # Equal limits forbid swap, which would receive keys and values in plaintext.
  mem_limit: &memory ${MEMORY:?write the memory limit of a node into the file .env, as in MEMORY=2g}
  memswap_limit: *memory
  depends_on: [etcd-1, etcd-2, etcd-3]
  networks: [default, etcd]
  secrets: [kek]
  environment:
    STRONGROOM_DATA_DIR: /var/lib/strongroom/data
    STRONGROOM_PORT: "6380"
    STRONGROOM_KEK: file:/run/secrets/kek
    STRONGROOM_REQUIREPASS: ${PASSWORD:?write PASSWORD=... into the file .env}
    # After a restore of another password: `stored` keeps that one, and `startup` replaces it.
    # STRONGROOM_PREFER_SETTINGS: stored
    STRONGROOM_FOUNDERS: "3"
    STRONGROOM_ETCD: http://etcd-1:2379,http://etcd-2:2379,http://etcd-3:2379
    # For Amazon SQS clients, remove the # before the four lines with 9324.
    # STRONGROOM_SQS_PORT: "9324"

# etcd has no TLS here. Only the nodes are in its network, and they give it only ciphertext.
x-etcd: &etcd
  <<: *container
  image: ${ETCD_IMAGE:-localhost/strongroom-etcd:0.0.0}
  networks: [etcd]
  environment:
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
    ETCD_QUOTA_BACKEND_BYTES: "8589934592"
    ETCD_COMPACTION_BATCH_LIMIT: "100"
    ETCD_BACKEND_BATCH_INTERVAL: 2s
    ETCD_BACKEND_BATCH_LIMIT: "100"
    ETCD_SNAPSHOT_COUNT: "500"
    ETCD_SNAPSHOT_CATCHUP_ENTRIES: "250"

services:
  node-1:
    <<: *node
    command: serve --node-id node-1 --announce 127.0.0.1:7000 --announce-peer node-1:6382
    ports:
      - "127.0.0.1:7000:6380"
      # - "127.0.0.1:9324:9324"
    volumes: ["node-1:/var/lib/strongroom", "state-1:/var/lib/strongroom-state"]
  node-2:
    <<: *node
    command: serve --node-id node-2 --announce 127.0.0.1:7001 --announce-peer node-2:6382
    ports:
      - "127.0.0.1:7001:6380"
      # - "127.0.0.1:9325:9324"
    volumes: ["node-2:/var/lib/strongroom", "state-2:/var/lib/strongroom-state"]
  node-3:
    <<: *node
    command: serve --node-id node-3 --announce 127.0.0.1:7002 --announce-peer node-3:6382
    ports:
      - "127.0.0.1:7002:6380"
      # - "127.0.0.1:9326:9324"
    volumes: ["node-3:/var/lib/strongroom", "state-3:/var/lib/strongroom-state"]
  etcd-1:
    <<: *etcd
    command: >-
      --name=etcd-1 --advertise-client-urls http://etcd-1:2379
      --initial-advertise-peer-urls http://etcd-1:2380
    volumes: ["etcd-1:/var/lib/etcd"]
  etcd-2:
    <<: *etcd
    command: >-
      --name=etcd-2 --advertise-client-urls http://etcd-2:2379
      --initial-advertise-peer-urls http://etcd-2:2380
    volumes: ["etcd-2:/var/lib/etcd"]
  etcd-3:
    <<: *etcd
    command: >-
      --name=etcd-3 --advertise-client-urls http://etcd-3:2379
      --initial-advertise-peer-urls http://etcd-3:2380
    volumes: ["etcd-3:/var/lib/etcd"]

networks:
  etcd:
    internal: true

volumes:
  node-1:
  node-2:
  node-3:
  state-1:
  state-2:
  state-3:
  etcd-1:
  etcd-2:
  etcd-3:

secrets:
  kek:
    file: ./kek
