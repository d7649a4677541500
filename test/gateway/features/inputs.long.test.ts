import { expect, test } from 'vitest';
import { inputsSchema } from '../../../core/inputs/index.ts';
import type { FeedResult } from '../../../core/protocol/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { SiteInputs } from '../../../gateway/features/inputs/site-inputs.ts';

const UPGRADED: FeedResult = { type: 'inputs', rules: [], topics: [], omitted: 0, knowsCodecs: true };
const RELEASED: FeedResult = { type: 'inputs', rules: [], topics: [], omitted: 0 };
const OFFLINE: FeedResult = { type: 'error', reason: 'unreachable', detail: '' };
const CBOR = { topic: 'a/b', device: 'a', format: 'cbor' };
const having = (...rules: object[]): FeedResult => ({
  ...UPGRADED,
  rules: rules.map((rule) => ({ rule, addedMs: 1, by: 'olga' })),
});

let sent = { yields: false, rule: {} };

function add(rule: { topic: string }, brokers: Record<string, FeedResult>, olderGateways: string[] = []) {
  const origins = Object.keys(brokers).map((id) => ({ id, isReachable: true }));
  const inputs = new SiteInputs({
    config: inputsSchema.parse({}),
    feed: {
      async request(request) {
        if (request.type === 'state' && request.inputs?.change) sent = request.inputs.change.added;
        return 'origin' in request ? brokers[request.origin]! : { type: 'origins', origins };
      },
    },
    clock: systemClock,
    unreadAtGateways: async () => [],
    olderGateways: async () => olderGateways,
    fieldsOf: () => [],
    explain: () => ({ outcome: 'accepted', input: '', devices: [] }),
  });
  return inputs.add({ username: 'olga', role: 'operator' }, { rule }, (_, change) => change());
}

test('refuses a rule that would stall a node of 0.6.0, until every node confirms its upgrade', async () => {
  const brokers = { b1: UPGRADED, b2: RELEASED, b3: OFFLINE, far: { type: 'otherSite' } as const };
  await expect(add(CBOR, brokers, ['g2'])).rejects.toThrow('Upgrade or start b2, b3, far, g2.');
  await expect(add(CBOR, { b1: UPGRADED })).resolves.toMatchObject({ rule: CBOR });
  await expect(add(CBOR, { b1: having(CBOR), b2: OFFLINE })).resolves.toMatchObject({ unreachable: ['b2'] });
});

test('lets a rule yield while a node is older or offline, with only the keys that an older one knows', async () => {
  await add({ topic: '{device}/{metric}' }, { b1: UPGRADED, b2: RELEASED, b3: OFFLINE });
  expect(sent.yields).toBe(true);
  expect(Object.keys(sent.rule).sort()).toEqual(['device', 'format', 'offset', 'rename', 'scale', 'topic', 'units']);
});

test("limits the total size of a site's codecs", async () => {
  const codec = 'function decodeUplink() {}'.padEnd(500_000);
  const rules = ['1', '2', '3', '4', '5'].map((topic) => ({ topic, device: 'a', format: 'codec', codec }));
  await expect(add(rules[0]!, { b1: having(...rules.slice(1)) })).rejects.toThrow('2 MiB in total');
});
