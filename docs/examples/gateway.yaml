# Part of one site with the other files in this folder; see ../hand-written.md.
site: home
siteKey: SITE_KEY
accounts:
  - { username: operator, role: operator, passwordHash: "PASSWORD_HASH" }
id: gateway-1
dataDir: data/gateway-1
http: { host: 127.0.0.1, port: 8181 }
members: [gateway-1]
broker: { urls: ["mqtt://127.0.0.1:1883"] }
store: # the login is derived from the site key
  url: http://127.0.0.1:8086
  group: # omit for a single store
    copies: 2
    members:
      - { name: store-1, url: "http://127.0.0.1:8086" }
      - { name: store-2, url: "http://127.0.0.1:8087" }
replication: { consistency: one }
agreement:
  driver: raft
  listen: { host: 127.0.0.1, port: 8281 }
  members:
    - { name: gateway-1, address: "127.0.0.1:8281" }
time:
  devices: { listen: { host: 127.0.0.1, port: 8181 } } # UDP
admin: # the addresses for `lattice login`
  brokers:
    - { id: broker-1, host: 127.0.0.1, port: 1883 }
  gateways:
    - { id: gateway-1, http: "http://127.0.0.1:8181" }
