import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../core/net/http/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';

export function fillStoreMetrics(registry: Registry, stores: NonNullable<GatewayStatus['stores']>): void {
  const gauge = (name: string, help: string, value: (store: (typeof stores)[number]) => number): void => {
    const each = addGauge(registry, `lattice_gateway_store_${name}`, help, ['store']);
    for (const store of stores) each.set({ store: store.name }, value(store));
  };
  gauge('target_up', '1 when the last write to this store succeeded', ({ isUp }) => Number(isUp));
  gauge('behind', 'Buffered records not yet written to this store', ({ behind }) => behind);
  gauge('rejected', 'Records permanently rejected by this store', ({ rejected }) => rejected);
  gauge('missed', 'Records that this store missed in a long outage', ({ missed }) => missed);
  gauge('keeps_both', '1 when this store does not deduplicate points', ({ rewrites }) =>
    Number(rewrites === 'keeps-both'),
  );
}

export function fillRepairMetrics(registry: Registry, repairs: NonNullable<GatewayStatus['repairs']>): void {
  const counter = (name: string, help: string, value: (repair: (typeof repairs)[number]) => number): void => {
    const each = addCounter(registry, `lattice_gateway_repair_${name}_total`, help, ['from', 'to']);
    for (const one of repairs) each.inc({ from: one.from, to: one.to }, value(one));
  };
  counter('windows_compared', 'Per-device time windows compared between stores', ({ compared }) => compared);
  counter('windows_differed', 'Windows with missing points', ({ differed }) => differed);
  counter('points_copied', 'Points copied from one store to another', ({ copied }) => copied);
  counter('points_refused', 'Points rejected by the target store', ({ refused }) => refused);
}
