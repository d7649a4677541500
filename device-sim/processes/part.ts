import { setFlagsFromString } from 'node:v8';
import { codeOf, messageOf } from '../../core/base/errors/index.ts';
import { repeat, systemClock, type Timer } from '../../core/base/time/index.ts';
import { createFleet, type Fleet } from '../fleet.ts';
import type { FromWorker, ToWorker } from './messages.ts';

/* A worker process that runs part of a fleet and exits with its parent. It ignores Ctrl-C, which the parent handles. */
const COUNTS_INTERVAL_MS = 1_000;

// Limits V8's heap growth to save memory; run/live.ts has the measurements.
setFlagsFromString('--semi-space-growth-factor=1');
setFlagsFromString('--heap-growing-percent=25');
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => {});
process.on('disconnect', () => process.exit(1));

let fleet: Fleet | undefined;
let counts: Timer | undefined;

function say(message: FromWorker): void {
  if (process.connected) process.send?.(message);
}

async function plan({ scenario, part, isChecked, tls }: Extract<ToWorker, { type: 'plan' }>): Promise<void> {
  fleet = await createFleet(scenario, {
    part,
    isChecked,
    ...tls,
    onProblem: (device, { code, message }) => say({ type: 'problem', device, code, message }),
    onImitation: (first) => say({ type: 'imitation', first }),
    onTruth: (truth) => say({ type: 'truth', truth }),
  });
  void fleet.finished.then(() => say({ type: 'finished' }));
  say({ type: 'planned', devices: [...fleet.devices] });
}

async function follow(message: ToWorker): Promise<void> {
  if (message.type === 'plan') return plan(message);
  const its = fleet as Fleet;
  switch (message.type) {
    case 'start':
      its.start();
      counts = repeat(systemClock, COUNTS_INTERVAL_MS, () => say({ type: 'counts', snapshot: its.snapshot() }));
      return;
    case 'end':
      await its.end(message.timeoutMs);
      say({ type: 'counts', snapshot: its.snapshot() });
      say({ type: 'ended' });
      return;
    case 'stop':
      counts?.cancel();
      await its.stop();
      process.send?.({ type: 'stopped', snapshot: its.snapshot() } satisfies FromWorker, () => process.exit(0));
  }
}

process.on('message', (message) => {
  follow(message as ToWorker).catch((error: unknown) =>
    say({ type: 'failed', code: codeOf(error), message: messageOf(error) }),
  );
});
