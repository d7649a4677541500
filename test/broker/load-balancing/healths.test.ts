import { describe, expect, it } from 'vitest';
import { followHealths } from '../../../broker/load-balancing/index.ts';
import { RetainedStore } from '../../../broker/persistence/state/index.ts';

describe('followHealths', () => {
  it("tracks the retained health of a site's nodes, initially and as it is set and deleted", () => {
    const retained = new RetainedStore({ messagesMax: 99, tombstonesMax: 99 });
    let stampMs = 0;
    const retain = (topic: string, text: string): boolean =>
      retained.merge({ topic, payload: Buffer.from(text), qos: 1, stampMs: ++stampMs, stampBroker: 'b1' });
    retain('mesh/v1/home/b1/health', 'before');
    retain('mesh/v1/home/d1/meta', 'no health');
    retain('mesh/v1/away/b9/health', 'of another site');
    const healths = followHealths(retained, 'home');
    const now = (): string[] => [...healths()].map(({ topic, payload }) => `${topic.split('/')[3]} ${payload}`);
    expect(now()).toEqual(['b1 before']);
    retain('mesh/v1/home/b1/health', 'after');
    retain('mesh/v1/home/b2/health', 'new');
    expect(now()).toEqual(['b1 after', 'b2 new']);
    retain('mesh/v1/home/b1/health', '');
    retained.forgetTombstones(Number.POSITIVE_INFINITY);
    expect(now()).toEqual(['b2 new']);
  });
});
