import { expect, test } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { inputsSchema } from '../../../core/inputs/index.ts';
import type { FeedResult } from '../../../core/protocol/index.ts';
import { SiteInputs } from '../../../gateway/features/inputs/site-inputs.ts';

const EMPTY: FeedResult = { type: 'inputs', rules: [], topics: [], omitted: 0 };
const OFFLINE: FeedResult = { type: 'error', reason: 'unreachable', detail: '' };
const CBOR = { topic: 'a/b', device: 'a', format: 'cbor' };
const having = (...rules: object[]): FeedResult => ({
  ...EMPTY,
  rules: rules.map((rule) => ({ rule, addedMs: 1, by: 'olga' })),
});

let sent = { rule: {} };

function add(rule: { topic: string }, brokers: Record<string, FeedResult>) {
  const origins = Object.keys(brokers).map((id) => ({ id, isReachable: true }));
  const inputs = new SiteInputs({
    config: inputsSchema.parse({}),
    feed: {
      async request(request) {
        if (request.type === 'inputs' && request.inputs.change) sent = request.inputs.change.added;
        return 'origin' in request ? brokers[request.origin]! : { type: 'origins', origins };
      },
    },
    clock: systemClock,
    unreadAtGateways: async () => [],
    fieldsOf: () => [],
    explain: () => ({ outcome: 'accepted', input: '', devices: [] }),
  });
  return inputs.add({ username: 'olga', role: 'operator' }, { rule }, (_, change) => change());
}

test('adds a rule while a broker is offline, and names that broker', async () => {
  await expect(add(CBOR, { b1: EMPTY, b2: OFFLINE })).resolves.toMatchObject({ rule: CBOR, unreachable: ['b2'] });
});

test('lets a rule for any topic yield to the decoders', async () => {
  await add({ topic: '{device}/{metric}' }, { b1: EMPTY });
  expect(sent.rule).toMatchObject({ yields: true });
});

test("limits the total size of a site's codecs", async () => {
  const codec = 'function decodeUplink() {}'.padEnd(500_000);
  const rules = ['1', '2', '3', '4', '5'].map((topic) => ({ topic, device: 'a', format: 'codec', codec }));
  await expect(add(rules[0]!, { b1: having(...rules.slice(1)) })).rejects.toThrow('2 MiB in total');
});
