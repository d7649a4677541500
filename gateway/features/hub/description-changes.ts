import { meaningOf } from '../../../core/history/index.ts';
import { type Item, STATE_LIMITS } from '../../../core/hub/state.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { own } from '../../devices/registry/quantity.ts';
import { factsOf } from '../../history/index.ts';
import type { SiteDirectory } from './directory.ts';
import type { NodeStates } from './node-states.ts';
import type { PastDescriptions } from './past-descriptions.ts';

/**
 * The CRDT collection with one document per site. The key `last/NAME` holds the last seen description of the device NAME, as JSON.
 * `DELETION/BRANCH/NAME` holds an earlier description, which undoing the deletion with the id DELETION restores.
 */
const COLLECTION = 'hub-redescribed';
/** Reserved keys, which cannot collide with a device's name. */
const [LAST, ZONE, INSTALLATION] = ['last/', '#zone', '#installation'];
const BYTES = { leaf: 200, max: 6 * STATE_LIMITS.bytes };

interface Options {
  shared: Pick<SharedState, 'state' | 'write'>;
  directory: SiteDirectory;
  nodes: NodeStates;
  past: PastDescriptions;
}

/**
 * Audits and undoes changes to a site's description (its time zone and device metadata) that alter how stored readings are interpreted,
 * such as a change of unit. It reads the description from `SiteDirectory`, which merges the reports of the site's nodes.
 */
export class DescriptionChanges {
  /** The sites whose saved descriptions exceed BYTES.max. No more are saved, so any undo returns to the last saved description. */
  readonly full = new Set<string>();
  readonly #options: Options;
  readonly #revisions = new Map<string, string>();

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * If a site's description (its time zone and device metadata) has changed, saves the previous values so that the change can be undone.
   * `open` returns the id of the undo record to save them under. Throws STATE_FULL.
   */
  note(site: string, open: () => string): void {
    const { directory, past, shared } = this.#options;
    const revision = directory.revision(site);
    if (this.#revisions.get(site) === revision || !directory.presentZone(site)) return;
    const changes = this.#changes(site);
    // A reinstallation needs no audit entry: earlier readings keep their own description, so no past figure changes.
    const audited = changes.some(([name]) => name === INSTALLATION)
      ? []
      : changes.filter((each) => altersPast(...each));
    const prefix = audited.length > 0 ? `${open()}/${past.head(site)?.kept ?? 0}/` : '';
    let bytes = 0;
    for (const { value = '' } of shared.state.doc(COLLECTION, site)?.leaves() ?? [])
      bytes += BYTES.leaf + String(value).length;
    this.full[bytes > BYTES.max ? 'add' : 'delete'](site);
    if (!this.full.has(site)) {
      const kept = prefix ? this.#read(site, prefix) : undefined;
      for (const [name, before = ''] of audited) if (!kept?.has(name)) this.#write(site, prefix + name, before);
      for (const [name, , after] of changes) this.#write(site, LAST + name, after);
    }
    this.#revisions.set(site, revision);
  }

  /**
   * Puts back the time zone and device descriptions saved under the id `deletion`. If the site has been restored from a backup since, the
   * descriptions that the hub archived at each restore are reverted too.
   */
  undo(site: string, deletion: string): void {
    const { nodes, past } = this.#options;
    const kept = [...this.#read(site, `${deletion}/`)].map(([key, json]) => [json, ...key.split('/')]);
    for (const [json, branch, name = ''] of kept.sort((a, b) => Number(b[1]) - Number(a[1])))
      if (past.revert(site, Number(branch), name === ZONE ? undefined : name, json || undefined))
        this.#write(site, LAST + name, json || undefined);
    const changes = this.#changes(site);
    for (const [name, json] of changes.some(([each]) => each === INSTALLATION) ? [] : changes)
      nodes.revert(site, name === ZONE ? undefined : name, json);
  }

  drop(site: string, deletion: string): void {
    for (const key of this.#read(site, `${deletion}/`).keys()) this.#write(site, `${deletion}/${key}`, undefined);
    this.#revisions.delete(site);
  }

  #changes(site: string): [name: string, last: string | undefined, present: string | undefined][] {
    const [{ directory, past }, last] = [this.#options, this.#read(site, LAST)];
    const present = new Map([
      [ZONE, directory.presentZone(site)],
      [INSTALLATION, past.head(site)?.installation ?? ''],
    ]);
    for (const [name, item] of directory.allDevices(site)) present.set(name, JSON.stringify(item));
    const names = [...new Set([...last.keys(), ...present.keys()])];
    return names.flatMap((name) =>
      last.get(name) === present.get(name) ? [] : [[name, last.get(name), present.get(name)]],
    );
  }

  #read(site: string, prefix: string): Map<string, string> {
    const found = new Map<string, string>();
    for (const { leaf, value } of this.#options.shared.state.doc(COLLECTION, site)?.leaves() ?? [])
      if (value !== undefined && leaf.startsWith(prefix, 1)) found.set(leaf.slice(1 + prefix.length), value as string);
    return found;
  }

  #write(site: string, key: string, json: string | undefined): void {
    this.#options.shared.write({ collection: COLLECTION, key: site, leaf: `=${key}` }, json);
  }
}

/**
 * Whether a change of time zone or device description alters how stored readings are interpreted. A newly reported metric does not, since
 * it has no history. A new user setting may, since it can apply to imported readings.
 */
function altersPast(name: string, last = '{}', present = '{}'): boolean {
  if (name === ZONE) return true;
  const [before, after]: [Item<'device'>, Item<'device'>] = [JSON.parse(last), JSON.parse(present)];
  const meaning = (item: Item<'device'>, metric: string): string => {
    const { unit, kind } = meaningOf(metric, factsOf(metric, item as Partial<DeviceEntry>, own(item.settings, metric)));
    return JSON.stringify([unit, kind, own(item.calibrations, metric)]);
  };
  return Object.keys({ ...before.types, ...before.units, ...before.settings, ...after.settings }).some(
    (metric) => meaning(before, metric) !== meaning(after, metric),
  );
}
