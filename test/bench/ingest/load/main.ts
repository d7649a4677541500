import { messageOf } from '../../../../core/base/errors/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { Fleet } from './fleet.ts';
import type { FromLoad, ToLoad } from './spec.ts';

/* The load generator. It runs in its own process, so that a busy observer does not delay it. */

const tell = (message: FromLoad): unknown => process.send?.(message);
const fail = (reason: string): unknown => tell({ type: 'failed', reason });
let fleet: Fleet | undefined;

process.on('message', (message: ToLoad) => {
  follow(message).catch((error: unknown) => fail(messageOf(error)));
});
process.on('disconnect', () => process.exit());

async function follow(message: ToLoad): Promise<void> {
  if (message.type === 'open') {
    fleet = new Fleet(message.spec, systemClock, fail);
    await fleet.open();
    tell({ type: 'open' });
  } else if (fleet !== undefined) {
    tell({ type: 'published', published: await fleet.publish(message.stretch) });
  }
}
