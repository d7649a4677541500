import { expect, it } from 'vitest';
import { LatticeError } from '../../core/base/errors/index.ts';
import { createFleet } from '../../device-sim/fleet.ts';
import { parseScenario } from '../../device-sim/scenario.ts';

it.each([
  ['succeeds', 2],
  ['fails', 0],
])('a run that finishes before its first connection waits until that %s', async (outcome, acknowledged) => {
  const scenario = parseScenario({
    fleets: [{ kind: 'simulated', prefix: 'sim', count: 1, intervalMs: 10 }],
    stop: { afterReadings: 2 },
  });
  const fleet = await createFleet(scenario, {
    createLink: (_, events) => ({
      isUp: false,
      async start() {
        await fleet.finished;
        setImmediate(() => {
          this.isUp = outcome === 'succeeds';
          if (this.isUp) events.up('mqtt://127.0.0.1');
          else events.refused(new LatticeError('UNREACHABLE', 'Refused.'));
        });
      },
      publish(_kind, _payload, _options, onAcknowledged) {
        if (this.isUp && onAcknowledged) queueMicrotask(onAcknowledged);
        return this.isUp;
      },
      async stop() {},
    }),
  });
  fleet.start();
  await fleet.finished;
  await fleet.end(Number.POSITIVE_INFINITY);
  expect(fleet.summary()).toMatchObject({ sent: 2, acknowledged });
  await fleet.stop();
});
