# OTA updates with signed releases, one of which is faulty:
#
#   lattice sim device-sim/scenarios/updates.yaml
#   lattice artifact put shim package.json && lattice rollout start shim --device 'pump-*'
#   lattice artifact put shim README.md && lattice rollout start shim --device 'pump-*'    halts at the first device
#   lattice rollout status
seed: updates
shadows: true
updates:
  program: shim
  # A new release must stay connected, with readings acknowledged, for stayMs; it is rolled back if unconfirmed after withinMs.
  stayMs: 2000
  withinMs: 20000
  faults:
    # `crash` exits at startup; `silent` runs but gets no reading acknowledged. `share` is the fraction of devices affected.
    - { version: 2, kind: crash, share: 1 }
fleets:
  - { kind: simulated, prefix: pump, count: 200, intervalMs: 5000 }
