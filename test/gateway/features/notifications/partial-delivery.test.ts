import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import { Mirror } from '../../../../gateway/features/alerts/state/mirror.ts';
import { DeliveryError, PartialDelivery } from '../../../../gateway/features/notifications/channels/index.ts';
import { Dispatcher } from '../../../../gateway/features/notifications/delivery/dispatcher.ts';
import { eventKey, problemEvent, put } from '../../../../gateway/features/notifications/index.ts';
import type { Change } from '../../../../gateway/features/notifications/outbox/committer.ts';

it.each([
  ['keeps', 'every recipient', DeliveryError, 1],
  ['drops', 'one recipient', PartialDelivery, 0],
])('%s a firing that was refused for %s', async (_verb, _whom, Refusal, queued) => {
  const mirror = new Mirror({} as never);
  const event = problemEvent('owner', { site: 'home', state: 'firing', summary: 'Full.', sinceMs: 0, atMs: 0 }, []);
  mirror.applyLocally([put(eventKey(1), { ...event, sequence: 1, queuedMs: clock.wallMs() })]);
  const committer = { commit: async (change: Change) => mirror.applyLocally(change({ ...mirror.head })) };
  const viewOf = async () => ({ partOf: () => ({}) });
  const targets = {
    viewOf,
    send: () => Promise.reject(new Refusal('refused', true)),
    labelOf: String,
    exists: () => true,
  };
  const dispatcher = new Dispatcher({
    mirror,
    committer,
    targets,
    clock,
    random: seededRandom(1),
    log: { warn() {} },
  } as never);
  dispatcher.poll(new AbortController().signal);
  await dispatcher.idle();
  expect(mirror.queue.size).toBe(queued);
});
