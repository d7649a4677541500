import { createHash } from 'node:crypto';
import type { Scope } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import { BOARDS } from '../../../core/operations/boards.ts';
import type { ActiveAlert } from '../../../core/protocol/alerts/alert-rules.ts';
import type { Board, BoardList } from '../../../core/protocol/boards.ts';
import type { TileData } from '../model/types.ts';
import type { GatewayClient } from './gateways.ts';
import { throttled } from './throttled.ts';

const OPEN_WAIT_MS = 2_000;

/** The boards, alerts and manual overrides, read on demand. While no gateway responds, the last ones stay in force. */
export class BoardFeed {
  readonly #gateways: Pick<GatewayClient, 'read'>;
  readonly #refreshBoards: () => Promise<void>;
  readonly #refreshAlerts: () => Promise<void>;
  readonly #refreshOverrides: () => Promise<void>;
  #overrides: NonNullable<TileData['overrides']> = [];
  readonly #clock: Clock;
  #opening: Promise<unknown> | undefined;
  #list: BoardList | undefined;
  #alerts: ActiveAlert[] = [];

  constructor(gateways: Pick<GatewayClient, 'read'>, clock: Clock) {
    this.#gateways = gateways;
    this.#clock = clock;
    this.#refreshBoards = throttled(clock, () => this.read());
    this.#refreshAlerts = throttled(clock, async () => {
      this.#alerts = (await gateways.read(ALERTS.view)).active;
    });
    this.#refreshOverrides = throttled(clock, async () => {
      const { automations, manual } = await gateways.read(AUTOMATIONS.view);
      this.#overrides = [...automations, ...manual].flatMap(({ switch: name, state, overrideUntilMs }) =>
        name && overrideUntilMs ? { switch: name, state, overrideUntilMs } : [],
      );
    });
  }

  /** Falls back to a gateway's own copy without a quorum. Throws COORDINATION_UNAVAILABLE if no boards were ever read. */
  async read(): Promise<Board[]> {
    const get = (local?: 'true') => this.#gateways.read(BOARDS.list, { query: { local } }).catch(() => undefined);
    const known = this.#list;
    const agreed = await get();
    const list = agreed ?? (await get('true'));
    // An older copy must not bring a revoked link back. Only a quorum can lower the revision, as after a restore.
    if (list && (list.revision >= (this.#list?.revision ?? 0) || (agreed && this.#list === known))) this.#list = list;
    return this.#boards();
  }

  /** Throws AUTH_FAILED, or as `read` does. */
  async ofLink(secret: string): Promise<Board> {
    await this.#refreshBoards();
    const hash = createHash('sha256').update(secret).digest('hex');
    const board = this.#boards().find(({ links }) => links.some((link) => link.hash === hash));
    if (board === undefined) throw new LatticeError('AUTH_FAILED', 'This link is incomplete or has been revoked.');
    if (board.links.some((link) => link.hash === hash && link.byMs !== undefined)) {
      // Without a quorum the board is shown anyway, and a later request notes the use.
      this.#opening ??= this.#gateways
        .read(BOARDS.open, { params: { id: board.id, hash } })
        .then(() => this.read())
        .catch(() => {})
        .finally(() => (this.#opening = undefined));
      await waitAtMost(this.#clock, OPEN_WAIT_MS, this.#opening);
    }
    return board;
  }

  async firing(scope?: Scope): Promise<ActiveAlert[]> {
    if (scope === undefined) await this.#refreshAlerts();
    const alerts = scope ? (await this.#gateways.read(ALERTS.view, {}, scope)).active : this.#alerts;
    return alerts.filter(({ state, isSite }) => state === 'firing' && !isSite);
  }

  async overrides(): Promise<TileData['overrides']> {
    await this.#refreshOverrides();
    return this.#overrides;
  }

  #boards(): Board[] {
    if (this.#list !== undefined) return this.#list.boards;
    throw new LatticeError('COORDINATION_UNAVAILABLE', 'No gateway has returned the boards yet.');
  }
}
