# Part of one site with the other files in this folder; see ../hand-written.md.
site: home
credentials: STORE_2_CREDENTIALS
accounts:
  - { username: operator, role: operator, passwordHash: "PASSWORD_HASH" }
dataDir: data/store-2
listen: { host: 127.0.0.1, port: 8087 }
brokers: ["mqtt://127.0.0.1:1883"] # for account changes
group: # omit for a single store
  name: store-2
  copies: 2
  members:
    - { name: store-1, url: "http://127.0.0.1:8086" }
    - { name: store-2, url: "http://127.0.0.1:8087" }
