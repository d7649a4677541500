import { z } from 'zod';
import { inSlices } from '../../../core/base/structures/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import type { UnknownUnit } from '../../../core/operations/metrics.ts';
import { deviceKey, isProbe, metricSettingSchema } from '../../../core/protocol/index.ts';
import { sentIn, unitChoices } from '../../../core/protocol/units/assumed.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import type { Declaration } from '../../collections/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import type { DeviceChange } from '../../metrics/index.ts';
import { Column, type ReadingBatch, Shape } from '../../series/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { misfitsOf } from './misfits.ts';
import { refuse } from './site-metrics.ts';

export const confirmationSchema = z.object({
  model: z.string().optional(),
  rule: z.string().optional(),
  metric: z.string(),
  sentIn: z.string(),
  label: metricSettingSchema.shape.label,
});
type Confirmation = z.output<typeof confirmationSchema>;
type Group = Pick<Confirmation, 'model' | 'rule'>;

/** The units that the owner has confirmed for every device of a model or an input rule, also for those that come later. */
export const CONFIRMED_UNITS: Declaration<Confirmation[]> = {
  name: 'confirmed unit',
  prefix: 'lattice/confirmed-units',
  schema: confirmationSchema.array(),
  // No particular device is needed, so removing one does not warn of this record.
  refs: (all) => all.map(({ metric }) => ({ metric, exclude: ['*'] })),
};

const CONFIRMATIONS_MAX = 500;
const APPLY_DELAY_MS = 2_000;
/** A list of the unknown units is reused this long for each device that it took to make: five minutes for 50,000. */
const LIST_MS_PER_DEVICE = 6;
const IS_SEEN = new Column<Shape, true>(Shape);

/** A model is the narrower group, since one rule may read the devices of several vendors. */
function groupOf({ meta, rule }: DeviceEntry): Group | undefined {
  return meta?.model && meta.model !== 'unknown' ? { model: meta.model } : rule ? { rule } : undefined;
}

const isSameGroup = (one: Group, other?: Group): boolean => one.model === other?.model && one.rule === other?.rule;

type Given = Needs<'collections' | 'devices' | 'state'>;

/** Lists the metrics whose unit is unknown, and applies the confirmations that cover several devices. */
export class Confirmations {
  readonly #site: Given;
  readonly #timer: OnDemandTimer;
  /** The devices that have sent a new set of fields, or contradicted a guess. */
  #due = new Set<string>();
  #listed: { units: Promise<UnknownUnit[]>; untilMs: number } | undefined;

  constructor(site: Given) {
    this.#site = site;
    this.#timer = new OnDemandTimer(site.clock, APPLY_DELAY_MS, () => this.#applyDue(), 'coarse');
    site.state.settings.onChange(() => {
      this.#listed = undefined;
    });
  }

  stop(): void {
    this.#timer.cancel();
  }

  observe(batch: ReadingBatch, from: number, to: number): void {
    for (let index = from; index < to; index++) {
      const [shape, misfits] = [batch.shapes[index] as Shape, misfitsOf(batch, index)];
      if (misfits === undefined && IS_SEEN.get(shape)) continue;
      IS_SEEN.set(shape, true);
      for (const metric of misfits ?? []) this.#site.state.noteMisfit(shape.device.key, metric);
      if (shape.device.site !== this.#site.config.site || shape.device.isProbe) continue;
      this.#due.add(shape.device.device);
      this.#timer.arm();
    }
  }

  /** One item for each metric and group of devices. */
  unknown(): Promise<UnknownUnit[]> {
    const { clock } = this.#site;
    if (this.#listed && clock.monotonicMs() < this.#listed.untilMs) return this.#listed.units;
    const scan = async (): Promise<UnknownUnit[]> => {
      const [found, startMs] = [new Map<string, UnknownUnit>(), clock.monotonicMs()];
      let scanned = 0;
      for await (const entry of this.#entries()) {
        scanned++;
        for (const [metric, unit] of Object.entries(entry.units ?? {})) {
          if (unit !== '' || unitChoices(metric).length < 2) continue;
          const [{ device }, group] = [entry, groupOf(entry)];
          const name = this.#site.devices.labels.labelOf(device)?.label ?? entry.meta?.name ?? device;
          const first = { device, name, metric, value: entry.metrics[metric] ?? null, ...group, devices: 0 };
          const key = JSON.stringify([metric, group ?? device]);
          found.getOrInsert(key, { ...first, choices: unitChoices(metric) }).devices++;
        }
      }
      listed.untilMs = startMs + scanned * LIST_MS_PER_DEVICE;
      return [...found].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, each]) => each);
    };
    const listed = { units: scan(), untilMs: Number.POSITIVE_INFINITY };
    this.#listed = listed;
    return listed.units;
  }

  /** The group that a confirmation for this device would cover. Throws USAGE if it has none. */
  groupOf(device: string): Group {
    const entry = this.#site.devices.entry(device);
    return (
      (entry && groupOf(entry)) ?? refuse(`${device} has no model and no input rule, so confirm its unit by itself.`)
    );
  }

  /** Saves a confirmation, and applies it to the devices that have a guess, or the unit that it replaces. Without `act`, the caller audits it. */
  async confirm(added: Confirmation, act?: Act): Promise<void> {
    let replaced: Confirmation | undefined;
    await this.#site.collections.of(CONFIRMED_UNITS).change('', act, (all = []) => {
      replaced = all.find((each) => each.metric === added.metric && isSameGroup(each, added));
      return [...all.filter((each) => each !== replaced), added].slice(-CONFIRMATIONS_MAX);
    });
    const changes: DeviceChange[] = [];
    for await (const entry of this.#entries()) changes.push(...changesOf(entry, [added], replaced?.sentIn));
    await this.#site.state.settings.change(changes);
  }

  async #applyDue(): Promise<void> {
    const { collections, config, state, log } = this.#site;
    const due = this.#due;
    this.#due = new Set();
    try {
      const all = (await collections.of(CONFIRMED_UNITS).get('', { consistency: 'serializable' })) ?? [];
      // A device that states its units must not pass for one that does not.
      if (all.length > 0) state.saveFields();
      const changes: DeviceChange[] = [];
      for await (const names of inSlices(all.length > 0 ? due : [])) {
        const entries = names.flatMap((name) => state.devices.get(config.site, name) ?? []);
        changes.push(...entries.flatMap((entry) => changesOf(entry, all)));
      }
      await state.settings.change(changes);
    } catch (error) {
      // The units stay unknown meanwhile, so nothing wrong is shown.
      log.debug({ error }, 'confirmed units are not applied yet');
      this.#due = this.#due.union(due);
    }
    if (this.#due.size > 0) this.#timer.arm();
  }

  async *#entries(): AsyncGenerator<DeviceEntry> {
    const { devices, config } = this.#site;
    for await (const slice of inSlices(devices.scan()))
      yield* slice.filter(({ site, device }) => site === config.site && !isProbe(device));
  }
}

function changesOf(entry: DeviceEntry, all: readonly Confirmation[], replacedUnit?: string): DeviceChange[] {
  return all.flatMap(({ metric, sentIn: unit, label, ...group }): DeviceChange[] => {
    const setting = entry.settings?.[metric];
    const isOpen = entry.guessedUnits?.includes(metric) || (replacedUnit && setting?.sentIn === replacedUnit);
    if (!isOpen || !isSameGroup(group, groupOf(entry))) return [];
    const change = { ...sentIn(metric, unit), sentIn: unit, ...(label && !setting?.label && { label }) };
    return [[deviceKey(entry.site, entry.device), metric, change]];
  });
}
