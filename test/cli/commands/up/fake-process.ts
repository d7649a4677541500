import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostService } from '../../../../core/base/process/index.ts';

/** A stand-in for lattice.ts that is ready at once and records when it starts and stops. */
const kind = process.argv[2] as string;
const note = (what: string): void => appendFileSync(process.env['FAKE_PROCESS_NOTES'] as string, `${what} ${kind}\n`);
const alive = setInterval(() => {}, 1_000);
await hostService(async () => {
  note('start');
  return {
    detail: {},
    async stop() {
      // Stop slowly, so that the test notices if the supervisor stops the next process without waiting for this one.
      await sleep(30);
      note('stop');
      clearInterval(alive);
    },
  };
});
process.exit();
