# Part of one site with the other files in this folder; see ../hand-written.md.
site: home
siteKey: SITE_KEY
accounts:
  - { username: operator, role: operator, passwordHash: "PASSWORD_HASH" }
id: broker-1
dataDir: data/broker-1
listen: { host: 127.0.0.1, port: 1883, wsPort: 9001 }
metrics: { host: 127.0.0.1, port: 9883 }
time: { servers: ["127.0.0.1:8181"] } # the gateways' time.devices
