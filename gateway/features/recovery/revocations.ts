import { hash } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { writeFileAtomic } from '../../../core/base/files/index.ts';
import { delay, HOUR_MS, type Timer, waitAtMost } from '../../../core/base/time/index.ts';
import { HUB_KEYS, type HubMember } from '../../../core/operations/hub.ts';
import type { Board } from '../../../core/protocol/boards.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { readSecrets } from '../../../core/site/local-mesh/index.ts';
import { follow, type KeyValue } from '../../cluster/coordination/index.ts';
import { withFields } from '../../collections/index.ts';
import {
  type Destination,
  encodeLogins,
  type Logins,
  openRemote,
  type ScheduledBackups,
  whyUnwritable,
} from '../../jobs/backups/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { BOARD_RECORDS } from '../boards/boards.ts';

type Entry = Pick<KeyValue, 'key' | 'value'>;

const GRANT_PREFIXES = [BOARD_RECORDS.prefix, HUB_KEYS.members];
/** The pause after a write is long enough for the writes to take at most `share` of the time, as during an import of many devices. */
const PAUSE = { share: 0.1, retryMs: 60_000 };
/** How often to look for a drive that holds only backups made by hand. It may be away for good, which is no problem. */
const ABSENT_RETRY_MS = 15 * 60_000;
const LATE_MS = HOUR_MS;
const STOP_WAIT_MS = 3_000;

/** The access that a KV entry grants and a restore keeps. A restore ends every other kind of token. */
export function grantsIn({ key, value }: Entry): [id: string, title: string][] {
  const board = key.startsWith(BOARD_RECORDS.prefix) ? tryParseJson<Board>(value) : undefined;
  const member = key.startsWith(HUB_KEYS.members) ? tryParseJson<HubMember>(value) : undefined;
  if (member && member.state !== 'revoked') return [[member.id, `the connected site ${member.name}`]];
  return board?.links?.map(({ hash, name }) => [hash, `the link ${name} of the board ${board.name}`]) ?? [];
}

export function withoutGrants<T extends Entry>(entry: T, revoked: ReadonlySet<string>): T {
  if (!grantsIn(entry).some(([id]) => revoked.has(id))) return entry;
  const links = tryParseJson<Board>(entry.value)?.links?.filter(({ hash }) => !revoked.has(hash));
  return withFields(entry, links ? { links } : { state: 'revoked' });
}

type Given = Needs<'authenticator' | 'cluster' | 'deps'>;

/** Writes the site's logins to each place of its backups that this node can reach, whenever they change. */
export class RevocationWriter {
  readonly #site: Given;
  readonly #backups: ScheduledBackups;
  readonly #stopped = new AbortController();
  /** By KV prefix. Undefined until the site has a backup. */
  #grants: Map<string, string[]> | undefined;
  /** By place, a digest of what it holds. */
  readonly #written = new Map<string, string>();
  /** By place, its name and the monotonic time since when writing to it fails. */
  readonly #failing = new Map<string, { title: string; sinceMs: number }>();
  #isDue = false;
  #retry: Timer | undefined;
  #running: Promise<void> | undefined;

  constructor(site: Given, backups: ScheduledBackups) {
    [this.#site, this.#backups] = [site, backups];
  }

  start(): void {
    this.#backups.onChange = this.#wake;
    this.#site.authenticator.directory.onChange(this.#wake);
    this.#wake();
  }

  /** Finishes a write that is due, unless a server is slow. The next start writes again. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#retry?.cancel();
    if (this.#running) await waitAtMost(this.#site.deps.clock, STOP_WAIT_MS, this.#running);
  }

  get findings(): Finding[] {
    const nowMs = this.#site.deps.clock.monotonicMs();
    const late = [...this.#failing.values()].filter(({ sinceMs }) => nowMs - sinceMs >= LATE_MS);
    const places = late.map(({ title }) => title).join(' and ');
    return places ? [findingOf('BACKUP_FAILED', { aspect: 'backup-revocations' }, { places })] : [];
  }

  readonly #wake = (): void => {
    this.#isDue = true;
    if (!this.#stopped.signal.aborted && this.#backups.hasBackups) this.#running ??= this.#run();
  };

  async #run(): Promise<void> {
    const [{ clock }, { signal }] = [this.#site.deps, this.#stopped];
    while (this.#isDue) {
      this.#isDue = false;
      const beganMs = clock.monotonicMs();
      // Yields first, so that one write covers a burst of changes.
      await new Promise(setImmediate);
      const isDone = await this.#writeAll().catch(this.#warn);
      this.#retry?.cancel();
      if (!isDone && !signal.aborted)
        this.#retry = clock.setTimer(this.#failing.size > 0 ? PAUSE.retryMs : ABSENT_RETRY_MS, this.#wake);
      if (this.#isDue)
        await delay(clock, Math.min(PAUSE.retryMs, (clock.monotonicMs() - beganMs) / PAUSE.share), signal);
    }
    this.#running = undefined;
  }

  readonly #warn = (error: unknown): void =>
    this.#site.log.warn({ reason: messageOf(error) }, 'failed to save the revocations beside the backups');

  /** Resolves with whether every place is up to date. */
  async #writeAll(): Promise<boolean> {
    const { config, authenticator, clock } = this.#site;
    this.#grants ??= this.#followGrants();
    const [{ directory }, grants] = [authenticator, this.#grants];
    const secrets = readSecrets(config.admin?.meshDir as string);
    if (!secrets || !directory.isComplete || grants.size < GRANT_PREFIXES.length) return false;
    const state = {
      secrets,
      recoveryKeys: this.#backups.recoveryKeys,
      accounts: [...directory.records],
      lockOuts: [...directory.lockOuts],
      grants: [...grants.values()].flat(),
    };
    const [digest, logins] = [
      hash('sha256', JSON.stringify(state)),
      { version: 1, atMs: clock.wallMs(), ...state } as const,
    ];
    const due = this.#backups.destinations().filter(({ place }) => this.#written.get(place) !== digest);
    for (const place of this.#failing.keys())
      if (!due.some((each) => each.place === place)) this.#failing.delete(place);
    const writes = due.map(async (destination) => {
      const { place, title = place, isRequired } = destination;
      const isWritten = await write(destination, logins).catch(this.#warn);
      if (isWritten) this.#written.set(place, digest);
      if (isWritten || (isWritten === false && !isRequired)) this.#failing.delete(place);
      else this.#failing.getOrInsert(place, { title, sinceMs: this.#site.deps.clock.monotonicMs() });
      return isWritten;
    });
    return (await Promise.all(writes)).every(Boolean);
  }

  #followGrants(): Map<string, string[]> {
    const [grants, { cluster, deps }] = [new Map<string, string[]>(), this.#site];
    for (const prefix of GRANT_PREFIXES) {
      const apply = ({ records }: { records: ReadonlyMap<string, Entry> }): void => {
        const [old, ids] = [grants.get(prefix), [...records.values()].flatMap(grantsIn).map(([id]) => id)];
        grants.set(prefix, ids);
        if (old?.join() !== ids.join()) this.#wake();
      };
      const group = cluster.agreement.coordinator;
      void follow({ ...deps, group }, { prefix }, this.#stopped.signal, {
        unloaded: 'wait',
        saved: apply,
        current: apply,
      });
    }
    return grants;
  }
}

/** Resolves with false for another user's folder, and for one without backups, which may be the mount point of an absent drive. */
async function write({ place, key, remote }: Destination, logins: Logins): Promise<boolean> {
  const [name, bytes] = encodeLogins(logins, key);
  if (remote && key) {
    const target = await openRemote(remote.login, key, remote);
    await target.write(name, bytes).finally(target.close);
    return true;
  }
  const hasBackups = (await readdir(place).catch(() => [])).some((each) => /\.(snapshot|backup)$/.test(each));
  if (!hasBackups || (await whyUnwritable(place))) return false;
  await writeFileAtomic(join(place, name), bytes, 0o600);
  return true;
}
