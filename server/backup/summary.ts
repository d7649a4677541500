import { io } from '../../core/base/command/io.ts';
import { count } from '../../core/base/command/output.ts';
import { replaceLine } from '../../core/base/command/terminal.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { policyOf, RESTORE_POLICIES } from '../../gateway/features/restore.ts';
import { SETTING_KEYS } from '../../gateway/settings/index.ts';
import type { BackupRecord } from './archive.ts';

export class Summary {
  site = '';
  createdAt = '';
  /** The site ran under `lattice serve`. */
  hasNodes = false;
  /** Where the readings are, if not in the backup. */
  externalStore: string | undefined;
  /** A snapshot's number. Its `readings` are an estimate. */
  snapshot: number | undefined;
  /** Describes the parts that the backup lacks. */
  missing: string[] | undefined;
  /** The original data folder was encrypted. */
  wasEncrypted: boolean | undefined;
  /** Its secrets need a recovery key that was not given, so only its readings are known. */
  needsKey: true | undefined;
  /** The folders of other recovery keys that may have newer snapshots. */
  newerFolders: string[] | undefined;
  readings = 0;
  /** Undefined if readings do not expire. */
  retentionDays: number | undefined;
  keys = 0;
  retained = 0;
  readonly files: string[] = [];
  #defaultPolicy: { name: string; durationS: number } | undefined;

  constructor() {
    for (const { facts } of RESTORE_POLICIES) Object.assign(this, facts);
  }

  /** `onPoints` gets the number of lines of points so far. */
  async *track(records: AsyncIterable<BackupRecord>, onPoints?: (lines: number) => void): AsyncGenerator<BackupRecord> {
    let lines = 0;
    try {
      for await (const record of records) {
        this.#add(record);
        if (record.type === 'points') {
          lines += record.text.split('\n').length;
          onPoints?.(lines);
        }
        yield record;
      }
    } finally {
      replaceLine(io().stderr);
    }
  }

  addSnapshot({
    number,
    readings,
    retentionDays = this.retentionDays,
  }: {
    number: number;
    readings: number;
    retentionDays?: number | undefined;
  }): void {
    Object.assign(this, { snapshot: number, readings, retentionDays });
  }

  toString(): string {
    const about = this.snapshot && this.readings ? 'about ' : '';
    const readings = this.externalStore === undefined ? `${about}${count(this.readings)} readings, ` : '';
    if (this.needsKey)
      return `${readings && `${readings.slice(0, -2)}, and `}settings and secrets that need the recovery key`;
    const keys = [`${count(this.keys)} KV keys`, ...RESTORE_POLICIES.flatMap((each) => each.contents?.(this) ?? [])];
    return `${readings}${keys.join(', ')} and ${count(this.retained)} retained messages`;
  }

  #add(record: BackupRecord): void {
    if (record.type === 'site')
      Object.assign(this, { site: record.site, createdAt: record.createdAt, hasNodes: record.hasNodes === true });
    if (record.type === 'site') this.externalStore = record.externalStore;
    if (record.type === 'site') this.wasEncrypted = record.wasEncrypted;
    if (record.type === 'site' && record.missing?.length) this.missing = record.missing;
    if (record.type === 'chunk' && record.data === undefined)
      this.missing = [...new Set(this.missing).add(`parts of the artifact ${record.artifact}`)];
    if (record.type === 'sealed') this.needsKey = true;
    if (record.type === 'file') this.files.push(record.name);
    if (record.type === 'key' && !record.key.startsWith('lattice/')) this.keys++;
    if (record.type === 'key') policyOf(record.key)?.summarize?.(record, this);
    // The restored site applies this retention to an external store too, although that store may have a longer retention by now.
    if (record.type === 'key' && record.key === SETTING_KEYS.value('retentionDays') && this.externalStore)
      this.retentionDays = Number(record.value) || undefined;
    if (record.type === 'retained') this.retained++;
    if (record.type === 'database') this.#defaultPolicy = record.policies.find(({ isDefault }) => isDefault);
    // Counts only the default retention policy; the others hold rollups of the same readings.
    if (record.type === 'points' && record.policy === this.#defaultPolicy?.name) {
      const readings = `\n${record.text}`.split(`\n${MEASUREMENTS.reading},`).length - 1;
      this.readings += readings;
      if (readings > 0) this.retentionDays ??= (this.#defaultPolicy?.durationS ?? 0) / 86_400 || undefined;
    }
  }
}
