import type { AccountDirectory } from '../../../core/auth/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { DEVICES_MAX } from '../../../core/process/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { DeviceDetails, DeviceTable } from '../model/devices.ts';
import type { GatewayClient } from './gateways.ts';

const POLL_MS = 1_000;
const ALERTS_POLL_MS = 3_000;
const NO_LABEL: DeviceDetails = {};

export interface RosterOptions {
  directory: AccountDirectory;
  gateways: Pick<GatewayClient, 'read'>;
  devices: DeviceTable;
  clock: Clock;
}

/** Adds labels, locations, attributes, `silent` alerts and accounts that have not reported yet to the device list. */
export class DeviceRoster {
  readonly #options: RosterOptions;
  #labels = new Map<string, DeviceDetails>();
  #revision = -1;
  readonly #applied = new Map<string, DeviceDetails>();
  #isPolling = false;

  constructor(options: RosterOptions) {
    this.#options = options;
  }

  start(): void {
    const { directory, devices } = this.#options;
    directory.onChange((own, isRemoved) => {
      const name = devices.nameOf(own);
      // Also removes the device here, since the message on its `removed` topic is not retained and may have been missed.
      if (isRemoved && this.#applied.delete(name)) devices.remove(name);
      else {
        this.#applied.delete(name);
        this.#describe(name);
      }
    });
    for (const name of directory.records.keys()) this.#describe(name);
  }

  follow(): Timer {
    const { clock } = this.#options;
    void this.pollAlerts();
    const timers = [
      repeat(clock, POLL_MS, () => void this.poll()),
      repeat(clock, ALERTS_POLL_MS, () => this.pollAlerts()),
    ];
    return {
      cancel() {
        for (const timer of timers) timer.cancel();
      },
    };
  }

  async pollAlerts(): Promise<void> {
    const { gateways, devices } = this.#options;
    const view = await gateways.read(ALERTS.view).catch(() => undefined);
    if (view === undefined) return;
    const rules = new Set(view.rules.filter(({ when }) => /^\s*silent\s*$/i.test(when)).map(({ name }) => name));
    const firing = view.active.filter(
      ({ rule, state, isMissing }) => state === 'firing' && !isMissing && rules.has(rule),
    );
    devices.away(new Set(view.away));
    devices.silent(new Map(firing.map(({ device, firedAtMs, sinceMs }) => [device, firedAtMs ?? sinceMs])));
  }

  async poll(): Promise<void> {
    const { gateways } = this.#options;
    if (this.#isPolling) return;
    this.#isPolling = true;
    // If the request fails, as without a quorum, the previous labels stay; the overview page reports the cause.
    const response = await gateways
      .read(DEVICES.labels, { query: { revision: this.#revision, attributes: 'true', changes: 'true' } })
      .catch(() => undefined);
    this.#isPolling = false;
    const { revision, labels, isPartial, attributes = [], renamed = [], replaced = [] } = response ?? {};
    if (revision !== undefined) this.#rename(new Map(renamed));
    if (revision !== undefined) this.#options.devices.replaced = new Map(replaced);
    const before = this.#labels;
    if (revision !== undefined && labels !== undefined)
      [this.#revision, this.#labels] = [revision, isPartial ? before : new Map()];
    for (const [name, label] of labels ?? []) this.#labels.set(name, label);
    for (const [name, each] of attributes) this.#labels.set(name, { ...this.#labels.get(name), attributes: each });
    if (before !== this.#labels) for (const name of before.keys()) this.#describe(name);
    for (const [name, label] of this.#labels)
      if (this.#applied.get(name) !== label || this.#options.devices.revisionOf(name) === 0) this.#describe(name);
  }

  #rename(renamed: Map<string, string>): void {
    const { devices } = this.#options;
    const owns = [...new Set([...devices.renamed.keys(), ...renamed.keys()])];
    const changed = owns.filter((own) => devices.nameOf(own) !== (renamed.get(own) ?? own));
    if (changed.length === 0) return;
    for (const own of changed) devices.remove(devices.nameOf(own));
    devices.renamed = renamed;
    for (const own of changed) this.#describe(devices.nameOf(own));
  }

  #describe(name: string): void {
    const { directory, devices, clock } = this.#options;
    const own = [...devices.renamed].find(([, present]) => present === name)?.[0];
    const record = own === undefined && devices.renamed.has(name) ? undefined : directory.records.get(own ?? name);
    const label = this.#labels.get(name) ?? NO_LABEL;
    const hasAccount = record?.role === 'device' && !record.isRemoved;
    if (devices.revisionOf(name) > 0) {
      if (this.#applied.get(name) === label) return;
    } else {
      this.#applied.delete(name);
      // An account that never reported must not push a live device out of a full list.
      if (!hasAccount || devices.size >= DEVICES_MAX) return;
    }
    this.#applied.set(name, label);
    devices.describe(name, { ...label, hasAccount }, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
  }
}
