import { expect, it, onTestFinished } from 'vitest';
import { rejectionsOf } from '../../../../cli/commands/pub/pub.ts';
import { encodeSenml } from '../../../../core/protocol/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { PlainBroker } from '../../../support/plain-broker.ts';

const NOW_MS = 1_800_000_000_000;
const STATE = 'mesh/v1/home/porch/state';
const BACKFILL = encodeSenml(
  { site: 'home', device: 'porch' },
  [NOW_MS, NOW_MS + 3_600_000].map((ts, index) => ({ ts, boot: 'a', seq: index + 1, v: 1 })),
);

it.each([
  [STATE, '{"v":1}', []],
  [STATE, '{"v":1', ['READING_NOT_JSON']],
  [STATE, '21.5', []],
  [STATE, '{"temperature":"warm"}', ['READING_SCHEMA']],
  ['mesh/v1/my home/porch/state', '{"v":1}', ['TOPIC_INVALID']],
  ['mesh/v1/home/porch/backfill', BACKFILL, ['READING_STAMP_FUTURE']],
  ['mesh/v1/home/porch/cmd', 'reboot', []],
])('predicts the rejections of %s %s', (topic, message, codes) => {
  expect(rejectionsOf(topic, message, NOW_MS).map(({ code }) => code)).toEqual(codes);
});

it('publishes an invalid reading with a warning, and deletes a retained one without', async () => {
  const broker = await new PlainBroker().start();
  onTestFinished(() => broker.kill());
  const pub = (...args: string[]) => lattice('pub', STATE, ...args, '--broker', broker.url, '--username', 'porch');
  expect(await pub('{}')).toEqual({ code: 0, stdout: '', stderr: expect.stringMatching(/reject.*READING_SCHEMA/) });
  expect(await pub('', '--retain')).toEqual({ code: 0, stdout: '', stderr: '' });
  expect(broker.received.map(({ payload }) => payload)).toEqual(['{}', '']);
});
