import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import type { Span } from '../../../../core/base/time/index.ts';
import { msOf } from '../../../../core/history/index.ts';
import { hashOf } from '../../../../core/hub/history.ts';
import type { Point, RollupLevel } from '../../../../core/protocol/index.ts';
import { Archive, clauseOf, type Series } from '../../../archive/archive.ts';
import { editedStores, levelsIn } from '../../../edits/index.ts';
import type { Needs } from '../../../wiring/index.ts';
import { ALWAYS, assertStored } from '../history/editor.ts';
import { dropSeries } from '../history/victoria-editor.ts';
import { decryptPage, encryptPage } from './page-cipher.ts';
import type { Deletion } from './records.ts';

const [CHUNKS, PAGES] = ['lattice_hub_kept', 'lattice_hub_pages'];
/** Splits a page into chunks that fit in a label value, which is the only text that VictoriaMetrics stores. */
const CHUNK = /.{1,4000}/g;

/** A part of a deletion. To undo it, remove `added` and write `before`. */
export interface Page {
  policy?: RollupLevel | undefined;
  before: Point[];
  added?: Point[];
  /**
   * For a page of rollups: true if the raw readings behind them existed too, so the rollups can be recomputed until those readings expire.
   */
  isBacked?: boolean;
}
export type PageRef = Pick<Page, 'policy'> & { atMs: number; hash: number };

/** The checksum has at most 12 digits, since VictoriaMetrics rounds longer numbers. */
export const checksumOf = (text: string): number => hashOf(text) % 1e12;
const seriesOf = ({ site, id }: Deletion, measurement: string, policy?: string): Series => ({
  tags: { site: [site], device: [id] },
  measurement,
  policy,
});

/**
 * Compresses and encrypts a page. Pages are kept in the hub's store, where any user with unrestricted read access could otherwise query the
 * deleted readings.
 */
export async function encodePage(page: Page, keys: SiteKeyRing): Promise<string> {
  const json = JSON.stringify(page, (_, value) => (typeof value === 'bigint' ? { '#': String(value) } : value));
  return encryptPage(await promisify(gzip)(json), keys).toString('base64url');
}

/**
 * Keeps pages (copies of deleted points, for an undo) in the hub's store. A page is written to the same retention policy as the points that
 * it holds, with a later timestamp, so it never expires before they would have.
 */
export class Vault {
  readonly archive: Archive;
  readonly #site: Needs<'store'>;
  readonly #signal: AbortSignal;
  readonly #members: ReturnType<typeof editedStores>;

  constructor(site: Needs<'store'>, signal: AbortSignal) {
    [this.#site, this.#signal] = [site, signal];
    this.archive = new Archive(site.config.store, site);
    this.#members = editedStores({ store: site.config.store, copies: [] }, site);
  }

  async levels(): Promise<RollupLevel[]> {
    const { store, config } = this.#site;
    return this.archive.victoria ? [] : levelsIn({ ...config.store, query: store.query.bind(store) }, this.#signal);
  }

  async put({ site, id }: Deletion, { policy, atMs, hash }: PageRef, text: string): Promise<void> {
    const [tags, timeNs] = [{ site, device: id, node: this.#site.config.id }, BigInt(atMs) * 1_000_000n];
    const chunks = (text.match(CHUNK) ?? []).map((chunk, at): Point => {
      const data = `${hash}.${at}.${chunk}`;
      const held = this.archive.victoria ? { tags: { ...tags, data }, fields: { at } } : { tags, fields: { data } };
      return { measurement: CHUNKS, timeNs: timeNs + BigInt(at), ...held };
    });
    await this.write([...chunks, { measurement: PAGES, tags, fields: { hash }, timeNs }], policy);
  }

  /** Newest first. */
  async list(deletion: Deletion): Promise<PageRef[]> {
    const refs: PageRef[] = [];
    for (const policy of [undefined, ...(await this.levels())])
      for (const point of await this.archive.read(seriesOf(deletion, PAGES, policy), ALWAYS))
        refs.push({ policy, atMs: msOf(point), hash: Number(point.fields['hash']) });
    return refs.sort((a, b) => b.atMs - a.atMs);
  }

  /** Undefined if the page is incomplete, or this node lacks its key. */
  async get(deletion: Deletion, { policy, atMs, hash }: PageRef): Promise<Page | undefined> {
    const [{ archive }, series] = [this, seriesOf(deletion, CHUNKS, policy)];
    const rows = archive.victoria
      ? (await archive.victoria.export(archive.selector(series), atMs, atMs + 1)).map(({ metric }) => metric)
      : (await archive.read(series, [atMs, atMs + 1])).map(({ fields }) => fields);
    const chunks: string[] = [];
    for (const [page, at, chunk = ''] of rows.map((row) => String(row['data']).split('.')))
      if (Number(page) === hash) chunks[Number(at)] = chunk;
    if (checksumOf(chunks.join('')) !== hash) return undefined;
    const plain = decryptPage(Buffer.from(chunks.join(''), 'base64url'), this.#site.config);
    if (plain === undefined) return undefined;
    const json = await promisify(gunzip)(plain);
    return JSON.parse(json.toString(), (_, value) => (value?.['#'] ? BigInt(value['#']) : value));
  }

  async drop(deletion: Deletion): Promise<void> {
    for (const measurement of [PAGES, CHUNKS]) await this.delete(seriesOf(deletion, measurement), ALWAYS);
  }

  async write(points: Point[], policy?: string): Promise<void> {
    if (policy === undefined) return assertStored(await this.#site.store.write(points, this.#signal));
    assertStored(await this.archive.writeTo(points, { policy, signal: this.#signal }));
  }

  /** Deletes a time range in every retention policy. On VictoriaMetrics, which cannot delete a range, it deletes the whole series. */
  async delete(series: Series, span: Span): Promise<void> {
    if (this.archive.victoria)
      return dropSeries(this.#site.config.store, this.#site, this.archive.selector(series), this.#signal);
    for (const { client } of this.#members) await client.query(`DELETE ${clauseOf(series, span)}`, this.#signal);
  }

  close(): Promise<unknown> {
    return Promise.all([this.archive, ...this.#members].map((each) => each.close()));
  }
}
