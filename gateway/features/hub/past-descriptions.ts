import { minus, type Span } from '../../../core/base/time/index.ts';
import { STATE_LIMITS } from '../../../core/hub/state.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import type { Branch } from './receiver.ts';
import type { Devices } from './site-view.ts';

/**
 * The CRDT collection of sites' branches: the stretches of history between restores or reinstallations. The document `SITE` holds the
 * current branch, and `SITE/NUMBER` an ended one. The values are JSON.
 */
const COLLECTION = 'hub-described';
const [BRANCH, DEVICE, UNDESCRIBED] = ['=branch', '=d.', '=u.'];
/** A wildcard that replaces the list of a site's devices with readings when the query for that list fails. It matches every device. */
export const ANY_DEVICE = '*';
/** Limits on one site's past descriptions. Beyond them new ones are dropped, so that a site cannot push out the old ones. */
const LIMITS = { branches: 100, bytes: 2 * STATE_LIMITS.bytes };

export interface Description {
  timeZone: string;
  devices: Devices;
}
/**
 * A site's description from before a restore or reinstallation. `spans` are the periods to which it applies. `undescribed` names the
 * devices that had stored readings at that time but are not in `devices`.
 */
export type PastDescription = Description & { spans: Span[]; undescribed: Set<string> };

interface Head extends Branch {
  /** `generation` counts the site's restores and reinstallations, and `kept` those for which the previous description was archived. */
  generation: number;
  kept: number;
  bytes: number;
  /** When a description last exceeded the limits. */
  droppedMs?: number;
  /** Increases when the hub's operator undoes a site's change and thereby alters an archived description. */
  reverts?: number;
}

/** Keeps the time zone and device descriptions that each site had before a reinstallation or restore ended a branch of its history. */
export class PastDescriptions {
  readonly #shared: Pick<SharedState, 'state' | 'write'>;

  constructor(shared: Pick<SharedState, 'state' | 'write'>) {
    this.#shared = shared;
  }

  head(site: string): Head | undefined {
    return this.#read(site);
  }

  isNew(site: string, { id, others }: Pick<Branch, 'id' | 'others'>): boolean {
    const old = this.head(site);
    return old ? old.id !== id : others.length > 0;
  }

  /**
   * Records the site's current branch. If a restore or reinstallation has changed the branch, archives the site's description until now,
   * which `last` returns. Returns whether a recorded branch was replaced. Throws STATE_FULL.
   */
  enter(
    site: string,
    { id, installation, others }: Branch,
    nowMs: number,
    last: () => (Description & { stored: string[] }) | undefined,
  ): boolean {
    const old = this.head(site);
    if (old?.id === id && String(old.others) === String(others)) return false;
    const head: Head = { generation: 0, kept: 0, bytes: 0, ...old, id, installation, others };
    const isNew = this.isNew(site, { id, others });
    if (isNew) head.generation++;
    const ended = isNew && last();
    if (ended) {
      const undescribed = ended.stored.filter((name) => !ended.devices.has(name));
      const [key, bytes] = [
        `${site}/${head.kept}`,
        head.bytes + JSON.stringify([...ended.devices, undescribed]).length,
      ];
      if (head.kept < LIMITS.branches && bytes <= LIMITS.bytes) {
        for (const [name, item] of ended.devices) this.#write(key, DEVICE + name, item);
        for (const name of undescribed) this.#write(key, UNDESCRIBED + name, {});
        this.#write(key, BRANCH, {
          installation: old?.installation,
          others: old?.others ?? [],
          timeZone: ended.timeZone,
        });
        [head.kept, head.bytes] = [head.kept + 1, bytes];
      } else head.droppedMs = nowMs;
    }
    this.#write(site, BRANCH, head);
    return old !== undefined && isNew;
  }

  /**
   * Puts back an earlier description of `device`, or the time zone if `device` is undefined, when an operator undoes a site's change. The
   * hub archives a site's descriptions at each restore or reinstallation; this updates archive number `first` and the later ones of the
   * same installation. Returns whether the site still runs that installation.
   */
  revert(site: string, first: number, device: string | undefined, value: string | undefined): boolean {
    const head = this.head(site);
    const { installation } = this.#read<Branch>(`${site}/${first}`) ?? head ?? {};
    for (let at = first; at < (head?.kept ?? 0); at++) {
      const [key, branch] = [`${site}/${at}`, this.#read<Branch>(`${site}/${at}`)];
      if (branch?.installation !== installation) continue;
      if (device) this.#shared.write({ collection: COLLECTION, key, leaf: DEVICE + device }, value);
      else this.#write(key, BRANCH, { ...branch, timeZone: value });
      if (device && !value) this.#write(key, UNDESCRIBED + device, {});
    }
    if (head) this.#write(site, BRANCH, { ...head, reverts: (head.reverts ?? 0) + 1 });
    return installation === head?.installation;
  }

  lastTimeZone(site: string): string | undefined {
    return this.#read<Description>(`${site}/${(this.head(site)?.kept ?? 0) - 1}`)?.timeZone;
  }

  /**
   * A site's past descriptions, newest first, each with the periods to which it applies. A branch's `others` are the periods in which a
   * different branch was sending, so each period goes to the newest branch that does not list it there.
   */
  of(site: string, present: Devices | undefined): PastDescription[] {
    const { kept = 0, others = [], installation } = this.head(site) ?? {};
    const [all, newest] = [[] as PastDescription[], new Map([[installation, present]])];
    for (let [at, left] = [kept - 1, others]; at >= 0; at--) {
      const branch = this.#read<Branch & Description>(`${site}/${at}`);
      if (branch === undefined) continue;
      const leaves = [...(this.#shared.state.doc(COLLECTION, `${site}/${at}`)?.leaves() ?? [])];
      const under = (prefix: string): Devices =>
        new Map(
          leaves.flatMap(({ leaf, value }) =>
            value && leaf.startsWith(prefix) ? [[leaf.slice(prefix.length), JSON.parse(value as string)]] : [],
          ),
        );
      const [devices, undescribed] = [under(DEVICE), new Set(under(UNDESCRIBED).keys())];
      const [spans, later] = [at === 0 ? left : minus(left, branch.others), newest.get(branch.installation)];
      all.push({ spans, undescribed, timeZone: branch.timeZone, devices: later ? renamed(devices, later) : devices });
      newest.set(branch.installation, later ?? devices);
      left = minus(left, spans);
    }
    return all;
  }

  #read<T>(key: string): T | undefined {
    const json = this.#shared.state.doc(COLLECTION, key)?.leaf(BRANCH)?.value as string | undefined;
    return json === undefined ? undefined : JSON.parse(json);
  }

  #write(key: string, leaf: string, value: object): void {
    this.#shared.write({ collection: COLLECTION, key, leaf }, JSON.stringify(value));
  }
}

/**
 * Rekeys archived device descriptions by the names in `later`, the same installation's newest device list, since readings are stored under
 * those names. A device that `later` lacks is listed under both its archived and its original name, since its rename may have been undone.
 */
function renamed(devices: Devices, later: Devices): Devices {
  const names = new Map([...later].map(([name, { ownName = name }]) => [ownName, name]));
  return new Map(
    [...devices].flatMap(([name, item]) => {
      const { ownName = name } = item;
      return [name, ownName].map((each) => [names.get(ownName) ?? each, item] as const);
    }),
  );
}
