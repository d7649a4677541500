import { describe, expect, it } from 'vitest';
import { findingsOf } from '../../../../cli/offline/status/findings.ts';
import { type MeshStatus, statusText, withStore } from '../../../../cli/offline/status/status.ts';
import { type GatewayStatus, meshDelivery } from '../../../../core/protocol/index.ts';
import { deliveryStatus, LOSSY_DELIVERY } from '../../../support/delivery-status.ts';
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

describe('reconciliation with the store', () => {
  it('balances when the store has every numbered reading written to it', () => {
    expect(withStore(parts, { storeCount: 100 })).toMatchObject({ closed: true, storeLacks: 0 });
    expect(withStore(parts, { storePoints: 100 })).toMatchObject({ closed: true, storeLacks: 0 });
    expect(withStore(parts, { storePoints: 99 })).toMatchObject({ closed: false, storeLacks: 1 });
    expect(withStore(parts, { storeCount: 103 })).toMatchObject({ closed: true, storeLacks: 0 });
  });

  it('does not balance when the store lacks some or is down', () => {
    expect(withStore(parts, { storeCount: 40 })).toMatchObject({ closed: false, storeLacks: 60 });
    const deleted = (numbered: number) => ({ storeCount: 40, storeDeleted: { points: numbered, numbered } });
    expect(withStore(parts, deleted(60))).toMatchObject({ closed: true, storeLacks: 0 });
    expect(withStore(parts, deleted(59))).toMatchObject({ closed: false, storeLacks: 1 });
    expect(withStore(parts, { storeError: 'away' })).toMatchObject({ closed: false, storeError: 'away' });
  });
});

describe('delivery accounting', () => {
  const delivery = meshDelivery([{ delivery: LOSSY_DELIVERY }]);

  it('shows each term, the devices and unknown losses, without control characters', () => {
    const text = statusText({ ...parts, delivery });
    expect(text).toContain(
      '65 received = 10 stored + 1 queued + 2 duplicates + 49 rejected + 3 dropped · more unknown',
    );
    expect(text).toMatch(/^home\/porch +rejected +49 +READING_NOT_JSON: <b> \[2J$/m);
    expect(text).toContain('broker-1 lost an unknown number of readings');
    expect(text).not.toContain('Balanced');
  });

  it('reports an unhealthy gateway, an open gap and dead letters', () => {
    const gateway = { ...plainStatus('g1'), deadLetters: 49, problems: [{ code: 'DISK_FULL', reason: 'No space.' }] };
    expect(findingsOf({ brokers: [], gateways: [gateway], delivery })).toEqual([
      'g1 is unhealthy (DISK_FULL): No space.',
      expect.stringContaining('lattice gap ack'),
      expect.stringContaining('lattice dead-letter list'),
    ]);
  });

  it.each(['POLL_FAILED', 'AUTOMATION_FAULT'])('blames the device for %s, and shows its gateway as up', (code) => {
    const problem = { code, reason: 'meter: no response.' };
    const text = (...problems: (typeof problem)[]) =>
      statusText({ ...parts, gateways: [{ ...plainStatus('g1'), problems }] });
    expect(text(problem)).toMatch(/^g1 +up /m);
    expect(text(problem)).toContain(`Needs attention:\n  meter: no response. (${code}, on g1)`);
    expect(text(problem, { code: 'DISK_FULL', reason: 'No space.' })).toMatch(/^g1 +UNHEALTHY /m);
  });

  it('fails while a gateway cannot use etcd or ZooKeeper', () => {
    const agreement = { driver: 'etcd' as const, role: 'client' as const, term: 0, revision: 0, members: [] };
    const findings = (reason?: string) =>
      findingsOf({ brokers: [], gateways: [{ ...plainStatus('g1'), agreement: { ...agreement, reason } }] });
    expect(findings()).toEqual([]);
    expect(findings('No member responds.')).toEqual([expect.stringContaining('g1 cannot use its coordination engine')]);
  });

  it.each([
    ['STORE_AUTH', 1],
    ['STORE_MISCONFIGURED', 1],
    ['STORE_UNREACHABLE', 0],
  ])('fails for a store whose fault does not pass by itself: %s', (code, findings) => {
    const stores = [{ name: 'pg', isUp: false, behind: 9, rejected: 0, missed: 0, fault: { code, reason: 'No.' } }];
    const gateways = ['g1', 'g2'].map((id) => ({ ...plainStatus(id), stores }) as GatewayStatus);
    expect(findingsOf({ brokers: [], gateways })).toEqual(Array(findings).fill(expect.stringContaining(code)));
  });

  it('shows a firing alert that only one gateway knows', () => {
    const deliveries = { delivered: 0, queued: 0, retried: 0, failed: 0, dropped: 0 };
    const alerts = { rules: 1, pending: 0, deliveries, unsent: 0, discarded: 0, alone: 'No quorum.' };
    const gateways = [0, 1].map((firing) => ({ ...plainStatus(`g${firing}`), alerts: { ...alerts, firing } }));
    expect(statusText({ ...parts, gateways })).toContain('Alerts   at least 1 firing, 0 pending');
  });

  it('fails when the store is missing plain readings, until that many are acknowledged', () => {
    const mesh = { ...parts, delivery: meshDelivery([{ delivery: deliveryStatus({ stored: 205, overwritten: 5 }) }]) };
    const compare = (storePoints: number, storeLacksAcknowledged = 0): MeshStatus =>
      withStore(mesh, { storeCount: 100, storePoints, storeLacksAcknowledged });
    expect(compare(200)).toMatchObject({ closed: true, storeLacks: 0 });
    expect(compare(150)).toMatchObject({ closed: false, storeLacks: 50 });
    expect([compare(150, 50).closed, compare(149, 50).closed]).toEqual([true, false]);
  });
});

describe('unresponsive gateways', () => {
  const gatewaysDown = [{ id: 'g2', reason: 'gone' }];
  const text = (unownedShards: number): string =>
    statusText({
      ...parts,
      gatewaysDown,
      unownedShards,
      gateways: [plainStatus('g1')],
    });

  it('are reported with the state of their devices', () => {
    expect(text(0)).toContain('Other gateways have taken over the devices of g2.');
    expect(text(21)).toContain('The devices of g2 have not failed over yet');
  });
});
