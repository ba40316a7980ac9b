# Three members, or five with --profile five, on one machine. docs/install.md shows how to start them.
name: diskv

x-member: &member
  image: ${DISKV_IMAGE:-localhost/diskv:0.8.0}
  restart: unless-stopped
  environment:
    DISKV_PEERS: diskv-0:7379,diskv-1:7379,diskv-2:7379
    # A further or removed member waits for a place. If it ended, Docker would restart it for ever.
    DISKV_AWAIT_PLACE: "true"
    DISKV_PASSWORD_FILE: /run/secrets/password
    DISKV_CLUSTER_SECRET_FILE: /run/secrets/secret
  secrets: [password, secret]
  mem_limit: ${DISKV_MEMORY:-1g}
  read_only: true
  tmpfs: ["/tmp:mode=1777"]
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  stop_grace_period: 30s

services:
  diskv-0:
    <<: *member
    command: [diskvd, "--advertise=diskv-0:7379"]
    volumes: ["data-0:/data"]
    ports: ["127.0.0.1:7379:7379", "127.0.0.1:8379:8379"]
  diskv-1:
    <<: *member
    command: [diskvd, "--advertise=diskv-1:7379"]
    volumes: ["data-1:/data"]
    ports: ["127.0.0.1:7380:7379", "127.0.0.1:8380:8379"]
  diskv-2:
    <<: *member
    command: [diskvd, "--advertise=diskv-2:7379"]
    volumes: ["data-2:/data"]
    ports: ["127.0.0.1:7381:7379", "127.0.0.1:8381:8379"]
  diskv-3:
    <<: *member
    profiles: [five]
    command: [diskvd, "--advertise=diskv-3:7379"]
    volumes: ["data-3:/data"]
    ports: ["127.0.0.1:7382:7379", "127.0.0.1:8382:8379"]
  diskv-4:
    <<: *member
    profiles: [five]
    command: [diskvd, "--advertise=diskv-4:7379"]
    volumes: ["data-4:/data"]
    ports: ["127.0.0.1:7383:7379", "127.0.0.1:8383:8379"]

volumes:
  data-0:
  data-1:
  data-2:
  data-3:
  data-4:

secrets:
  password:
    file: secrets/password
  secret:
    file: secrets/secret
