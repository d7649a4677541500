# 10,000 devices in one process, each publishing every 10 s. Start the site with `lattice up --no-demo`.
seed: ten-thousand

# Connecting is the expensive part: each device is authenticated, and its metadata is replicated to every broker.
rampUpMs: 20000

phases:
  - { name: coming up, durationS: 75 }
  - { name: steady, durationS: 60 }

budgets: { lossMax: 0 }

fleets:
  - kind: simulated
    prefix: load
    count: 10000
    intervalMs: 10000
