import { LatticeError } from '../base/errors/index.ts';
import { HEADER_FIELDS } from '../history/index.ts';
import type { FileReport } from '../inputs/data-files/index.ts';
import { type ParsedLine, parseLines, parseSeriesKey } from '../inputs/line-protocol/index.ts';
import { guessedKindOf, isNumberKind, NUMBER_KINDS, type NumberKind } from '../protocol/devices/number-kinds.ts';
import { isRawField, MEASUREMENTS, metricOf, ROLLUP_BUCKET_MS } from '../protocol/index.ts';
import type { ImportPiece } from './bodies.ts';
import { underPresentNames } from './edited.ts';

/** The most metrics for which an import sets a kind, such as `total` or `measurement`. Each one costs a replicated write. */
export const METRICS_MAX = 10_000;

export interface KindSetting {
  site: string;
  device: string;
  metric: string;
  kind: NumberKind;
}

/** The `--kind` options of an import: finds the imported metrics to which each applies. */
export class ImportKinds {
  /** The parsed `--kind NAME=KIND` options. `name` is a metric or a column heading, or empty if the option covers the whole file. */
  readonly given: { name: string; kind: NumberKind }[];
  readonly #report: FileReport;
  readonly #imported = new Map<string, Omit<KindSetting, 'kind'>>();

  /** Throws USAGE. */
  constructor(options: readonly string[], report: FileReport) {
    this.#report = report;
    this.given = options.map((text) => {
      const [, name = '', kind] = /^(?:(.*)=)?(.*)$/s.exec(text) ?? [];
      if (isNumberKind(kind)) return { name, kind };
      throw new LatticeError('USAGE', `--kind ${text}: choose one of ${NUMBER_KINDS.join(', ')}.`);
    });
  }

  /** The kind that the options give to a metric that is no known measurement. */
  givenFor(metric: string): NumberKind | undefined {
    const names = [metric, this.#report.mapping.find(({ to }) => to === metric)?.from];
    return (this.given.findLast(({ name }) => names.includes(name)) ?? this.given.find(({ name }) => !name))?.kind;
  }

  /** Passes the pieces on, and notes their numeric metrics. */
  async *watch(pieces: AsyncIterable<ImportPiece>): AsyncGenerator<ImportPiece> {
    for await (const piece of pieces) {
      if (this.given.length > 0 && piece.type === 'lines' && !Object.hasOwn(ROLLUP_BUCKET_MS, piece.policy ?? ''))
        parseLines(Buffer.from(piece.text), { line: (line) => this.#note(line), malformed: () => {} });
      yield piece;
    }
  }

  /**
   * Returns the kind to set for each imported metric. Call it after `watch` has ended. `moved` comes from `lineEditor`, and has the names
   * under which renamed devices were stored. Throws FILE_INVALID if an option matches nothing.
   */
  settings(moved: ReadonlyMap<string, Set<string>>): KindSetting[] {
    const imported = [...this.#imported.values()];
    const metrics = [...new Set(imported.map(({ metric }) => metric))];
    const kinds = new Map<string, NumberKind>();
    // A `--kind` for the whole file skips well-known measurements, such as a temperature column beside an energy column.
    const isOpen = (metric: string): boolean =>
      metrics.length === 1 || metricOf(metric) === undefined || guessedKindOf(metric) !== 'measurement';
    for (const { name, kind } of this.given) {
      const named = this.#report.mapping.find(({ from }) => from === name)?.to ?? name;
      const matches = metrics.filter((metric) => (name === '' ? isOpen(metric) : metric === named));
      for (const metric of matches) if (name !== '' || !kinds.has(metric)) kinds.set(metric, kind);
      if (matches.length > 0) continue;
      throw this.#report.error(
        `${this.#report.option('kind', name || kind)} matches no metric, so no kind was set; repeat the import with ${this.#report.option('kind', `METRIC=${kind}`)} for one of: ${metrics.join(', ')}`,
        undefined,
        'kind',
      );
    }
    return underPresentNames(imported, moved).flatMap((each) => {
      const kind = kinds.get(each.metric);
      return kind === undefined ? [] : { ...each, kind };
    });
  }

  #note({ key, names, types }: ParsedLine): undefined {
    if (!key.startsWith(`${MEASUREMENTS.reading},`)) return;
    for (const [at, metric] of names.entries()) {
      if (
        types[at] === 'string' ||
        HEADER_FIELDS.has(metric) ||
        isRawField(metric) ||
        this.#imported.has(`${key} ${metric}`)
      )
        continue;
      const series = parseSeriesKey(key);
      const { site, device } = typeof series === 'string' ? {} : Object.fromEntries(series.tags);
      if (site && device && this.#imported.set(`${key} ${metric}`, { site, device, metric }).size > METRICS_MAX)
        throw this.#report.error(
          `${this.#report.option('kind')} is limited to files with ${METRICS_MAX} metrics over all devices`,
          undefined,
          'kind',
        );
    }
  }
}
