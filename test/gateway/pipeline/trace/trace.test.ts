import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { DeviceMatcher } from '../../../../core/inputs/trace/index.ts';
import type { BrokerFindings, Inquiry, Sighting, StampedReading } from '../../../../core/protocol/index.ts';
import type { Readable } from '../../../../gateway/pipeline/buffer/index.ts';
import { type Findings, mergeTrace } from '../../../../gateway/pipeline/trace/findings.ts';
import { PipelineWatch } from '../../../../gateway/pipeline/trace/index.ts';

describe('PipelineWatch', () => {
  const inquiry: Inquiry = {
    site: 'home',
    device: 'probe',
    user: { username: 'ada', role: 'reader' },
    trace: { id: 't' },
  };
  const recordOf = (device: string, tsMs: number) => {
    const reading = { site: 'home', device, tsMs, metrics: { temperature: 1 } } as unknown as StampedReading;
    return { type: 'reading', reading } as const;
  };

  function start() {
    const clock = new VirtualClock();
    const watch = new PipelineWatch({
      gateway: 'g1',
      clock,
      matcher: new DeviceMatcher('home', () => undefined),
      storesOf: () => ['a', 'b'],
      stores: () => [],
      bufferFault: () => undefined,
    });
    watch.inspect(inquiry);
    const decode = (records: Readable[], ageMs = 0): void =>
      watch.decoded(
        {
          origin: 'b1',
          topic: 'rtl_433/events',
          account: 'radio',
          payload: Buffer.from('{}'),
          shard: 1,
          receivedMs: clock.wallMs() - ageMs,
          tieBreak: 0,
          isLive: true,
          isInherited: false,
          mayBeReplay: false,
          counts: undefined,
        },
        { records, refusals: [], duplicates: [] },
      );
    const paths = () =>
      watch
        .inspect(inquiry)
        .sightings?.map(({ hops }) => hops.slice(2).map(({ node, state, code }) => `${node} ${code ?? state}`));
    return { watch, decode, paths };
  }

  it("follows a device that only the payload names, until each store has all of the message's readings", () => {
    const { watch, decode, paths } = start();
    const records = [recordOf('probe', 1), recordOf('other', 1), recordOf('probe', 2)];
    decode([recordOf('other', 1)]);
    decode([recordOf('probe', 0)], 60_000);
    decode(records);
    expect(paths()).toEqual([['g1 waiting']]);
    const located = records.map((record, position) => ({ record, position }));
    for (const { record, position } of located) watch.buffered(record, position);
    watch.copied('a', { from: 0, to: 2 });
    expect(paths()).toEqual([['g1 passed', 'a waiting', 'b waiting']]);
    watch.rejected('a', [{ record: recordOf('other', 1), reason: 'not ours' }]);
    watch.rejected('b', [{ record: recordOf('probe', 2), reason: 'type conflict' }]);
    watch.copied('a', { from: 2, to: 3 });
    watch.copied('b', { from: 0, to: 3 });
    expect(paths()).toEqual([['g1 passed', 'a passed', 'b STORE_REJECTED']]);
    expect(watch.inspect(inquiry).rejections).toMatchObject([{ stage: 'store', reason: 'b: type conflict' }]);
  });

  it('reports a reading that a full buffer drops', () => {
    const { watch, decode, paths } = start();
    const record = recordOf('probe', 1);
    decode([record]);
    watch.buffered(record, 7);
    watch.dropped({ site: 'home', device: 'probe', position: 7 });
    expect(paths()).toEqual([['g1 BUFFER_BOUND']]);
  });
});

describe('mergeTrace', () => {
  const sighting: Sighting = { id: 'm', broker: 'b1', receivedMs: 100, shard: 0, hops: [] };
  const broker: BrokerFindings = {
    isForbidden: false,
    hiddenTopics: [],
    account: 'none',
    logins: [],
    rejections: [],
    unattributed: [],
    sightings: [sighting],
    isFull: false,
    filtered: [],
  };
  const witness: Findings = {
    gateway: 'g1',
    via: 'b1',
    brokers: [['b1', broker]],
    owners: ['g2'],
    rejections: [],
    sightings: [],
    sinceMs: 0,
    isFull: false,
  };

  it.each<[Partial<Findings>, string]>([
    [{}, 'gateway waiting undefined'],
    [{ owners: ['g3'] }, 'gateway waiting NO_SHARD_OWNER'],
    [{ via: undefined, brokers: [] }, 'gateway waiting GATEWAY_DISCONNECTED'],
    [{ brokers: [['b1', null]] }, 'link waiting LINK_DOWN'],
    [{ brokers: [['b1', { ...broker, filtered: ['m'] }]] }, 'link stopped LINK_FILTERED'],
    [{ bufferFault: { code: 'LOG_FULL', detail: 'Full.' } }, 'buffer waiting LOG_FULL'],
    [{ isFull: true }, 'gateway unknown undefined'],
    [{ sinceMs: 101 }, 'gateway unknown undefined'],
  ])('explains a message that its owner has not fetched: %j', (state, expected) => {
    const { messages } = mergeTrace([witness, { ...witness, gateway: 'g2', via: 'b2', ...state }]);
    expect(messages.flatMap(({ hops }) => hops.map(({ hop, state, code }) => `${hop} ${state} ${code}`))).toEqual([
      expected,
    ]);
  });
});
