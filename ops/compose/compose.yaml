# One node of Strongroom. docs/install.md shows how to create `kek` and `.env`.
services:
  strongroom:
    image: ${IMAGE:-localhost/strongroom:0.0.0}
    # Equal limits forbid swap, which would receive keys and values in plaintext.
    mem_limit: &memory ${MEMORY:?write the memory limit of a node into the file .env, as in MEMORY=2g}
    memswap_limit: *memory
    restart: unless-stopped
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    environment:
      STRONGROOM_DATA_DIR: /var/lib/strongroom/data
      STRONGROOM_PORT: "6380"
      STRONGROOM_KEK: file:/run/secrets/kek
      STRONGROOM_REQUIREPASS: ${PASSWORD:?write PASSWORD=... into the file .env}
      # After a restore of another password: `stored` keeps that one, and `startup` replaces it.
      # STRONGROOM_PREFER_SETTINGS: stored
      # For Amazon SQS clients, remove the # before both lines with 9324.
      # STRONGROOM_SQS_PORT: "9324"
    secrets: [kek]
    ports:
      - "127.0.0.1:6380:6380"
      # - "127.0.0.1:9324:9324"
    # Whoever can write the data must not be able to write the state directory.
    volumes: ["data:/var/lib/strongroom", "state:/var/lib/strongroom-state"]

volumes:
  data:
  state:

secrets:
  kek:
    file: ./kek
