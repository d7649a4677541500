# Devices that take signed releases, and one release that does them no good:
#
#   lattice sim device-sim/scenarios/updates.yaml
#   lattice artifact put shim package.json && lattice rollout start shim --device 'pump-*'
#   lattice artifact put shim README.md && lattice rollout start shim --device 'pump-*'    halts at the first device
#   lattice rollout status
seed: updates
shadows: true
updates:
  program: shim
  # How long a new release has to stay connected, with readings acknowledged, and within which time.
  stayMs: 2000
  withinMs: 20000
  faults:
    # Ends as soon as it is started. `silent`: it runs, and no reading of it is acknowledged. `share`: on how many of the devices.
    - { version: 2, kind: crash, share: 1 }
fleets:
  - { kind: simulated, prefix: pump, count: 200, intervalMs: 5000 }
