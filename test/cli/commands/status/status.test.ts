import { describe, expect, it } from 'vitest';
import { type MeshStatus, statusText, withStore } from '../../../../cli/commands/status/status.ts';
import { type ShardsStatus, sumAccounts } from '../../../../core/protocol/index.ts';
import { plainStatus } from '../../support/gateways.ts';

const parts: MeshStatus = {
  site: 'home',
  brokers: [],
  brokersDown: [],
  gateways: [],
  gatewaysDown: [],
  account: {
    sent: 110,
    stored: 105,
    buffered: 5,
    rejected: 0,
    lost: 0,
    dropped: 0,
    missing: 0,
    unnumbered: 5,
    duplicates: 0,
    received: 110,
    refused: 0,
  },
  closed: true,
};

describe('the account beside the store', () => {
  it('is closed when the store has every numbered reading that was written to it', () => {
    expect(withStore(parts, { storeCount: 100 })).toMatchObject({ closed: true, storeLacks: 0 });
    expect(withStore(parts, { storeCount: 103 })).toMatchObject({ closed: true, storeLacks: 0 });
  });

  it('is open when the store lacks some, or does not answer', () => {
    expect(withStore(parts, { storeCount: 40 })).toMatchObject({ closed: false, storeLacks: 60 });
    expect(withStore(parts, { storeError: 'away' })).toMatchObject({ closed: false, storeError: 'away' });
  });
});

describe('gateways that do not answer', () => {
  const sharding: ShardsStatus = {
    ...{ epoch: 1, owned: [], own: sumAccounts([]), standsBy: [], next: [], withoutStandBy: 0, watermarksRefused: 0 },
    standByLog: { bytes: 0, records: 0, dropped: 0 },
    takeovers: { shards: 0, readings: 0, lastMs: 0, healed: 0 },
  };
  const gatewaysDown = [{ id: 'g2', reason: 'gone' }];
  const text = (unownedShards: number, moves = true): string =>
    statusText({
      ...{ ...parts, gatewaysDown, unownedShards },
      gateways: [{ ...plainStatus('g1'), ...(moves ? { sharding } : {}) }],
    });

  it('are told of with what has become of their devices', () => {
    expect(text(0)).toContain('Other gateways have taken over the devices of g2.');
    expect(text(21)).toContain('The devices of g2 have not failed over yet');
    expect(text(0, false)).not.toContain('devices of g2');
  });
});
