import { codeOf, LatticeError } from '../../../core/errors/index.ts';
import {
  type Json,
  mergePatch,
  type ShadowDocument,
  type ShadowRequest,
  type ShadowState,
} from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import type { Desired, Fleet } from '../desired-config/index.ts';
import { ShadowRecords } from './records.ts';
import { desiredNow, documentOf, fateOf, isNothingKnown, type ShadowParts } from './view.ts';

export interface ShadowsOptions {
  site: string;
  /** Those that this one shares its state with. */
  otherSites: readonly string[];
  shared: Pick<SharedState, 'doc' | 'state' | 'durable'>;
  /** What the gateways of the own site agree on; it should give up within seconds. */
  fleet: Pick<Fleet, 'change'>;
  author: AuditAuthor;
  /** The time of the mesh. */
  clock: Clock;
}

interface DesiredChange {
  site: string;
  device: string;
  settings: ShadowState;
  /** See Change. */
  isWhole?: boolean;
  version?: number | undefined;
  by: string;
}

/** Settings that a device reports at most, and the bytes of all. */
const REPORTED_MAX = 128;
const REPORTED_BYTES_MAX = 32 * 1024;
const DURABLE_TIMEOUT_MS = 5_000;
/** The site's gateways may have no majority, or none that can be reached from here. */
const APART = new Set(['COORDINATION_UNAVAILABLE', 'COORDINATION_TIMEOUT']);
export const isApart = (error: unknown): boolean => APART.has(codeOf(error));

/**
 * The shadows of the fleet's devices, at one gateway. It answers from the shared state, so for every device of every site, and at any time.
 * What is desired is agreed on by the gateways of the device's site; while that cannot be, it waits in the shared state (see shadow-reconciler.ts).
 */
export class Shadows {
  readonly records: ShadowRecords;
  readonly #options: ShadowsOptions;

  constructor(options: ShadowsOptions) {
    this.#options = options;
    this.records = new ShadowRecords(options.shared);
  }

  /** Undefined when nothing was ever desired of the device or reported by it. */
  get(site: string, device: string): ShadowDocument | undefined {
    const parts = this.#parts(`${site}/${device}`);
    return isNothingKnown(parts) ? undefined : documentOf(parts);
  }

  /**
   * Changes what is desired of a device. It takes the place of what this gateway knows to wait for the same settings.
   * Rejects with SHADOW_INVALID, SHADOW_VERSION, TRANSACTION_IN_DOUBT, and as the ledger and the shared state do.
   */
  async desire(site: string, device: string, { state, version }: ShadowRequest, by: string): Promise<ShadowDocument> {
    const { desired } = state;
    if (desired === undefined || desired === null || state.reported !== undefined) {
      throw new LatticeError(
        'SHADOW_INVALID',
        'The update must contain only state.desired; the device sets state.reported.',
      );
    }
    return this.#change({ site, device, settings: desired, version, by });
  }

  /** Ends a conflict about a setting with a value, one of those shown or another. Rejects as `desire` does, also when there is none. */
  async settle(site: string, device: string, setting: string, value: Json, by: string): Promise<ShadowDocument> {
    const { waiting, agreed } = this.#parts(`${site}/${device}`);
    if (fateOf(setting, waiting.get(setting) ?? [], agreed) !== 'conflict') {
      throw new LatticeError('SHADOW_INVALID', `There is no conflict on ${setting} of ${device}.`);
    }
    return this.#change({ site, device, settings: { [setting]: value }, isWhole: true, by });
  }

  /** Notes what a device has reported; resolves once that is on the disk. Rejects with SHADOW_INVALID, SHADOW_VERSION or as the shared state does. */
  async report(site: string, device: string, { state, version }: ShadowRequest): Promise<void> {
    const { reported } = state;
    if (reported === undefined || state.desired !== undefined) {
      throw new LatticeError(
        'SHADOW_INVALID',
        'The update must contain only state.reported; operators set state.desired.',
      );
    }
    const key = `${site}/${device}`;
    checkVersion(this.records.agreed(key), version);
    const before = this.records.reported(key).state;
    const after = reported === null ? {} : mergePatch(before, reported);
    if (Object.keys(after).length > REPORTED_MAX || Buffer.byteLength(JSON.stringify(after)) > REPORTED_BYTES_MAX) {
      const most = `${REPORTED_MAX} settings and ${REPORTED_BYTES_MAX} bytes`;
      throw new LatticeError('SHADOW_INVALID', `Reported state is limited to ${most}.`);
    }
    this.records.report(key, before, after);
    await this.#durable();
  }

  async #change(change: DesiredChange): Promise<ShadowDocument> {
    const key = `${change.site}/${change.device}`;
    const seen = this.records.waiting(key);
    const agreed = await this.#agree(change);
    if (agreed === 'apart') {
      await this.#wait(key, change);
    } else {
      this.records.noteAgreed(key, agreed);
      for (const setting of Object.keys(change.settings)) this.records.settle(key, setting, seen.get(setting));
    }
    return documentOf(this.#parts(key));
  }

  async #agree({ site, device, settings, isWhole = false, version, by }: DesiredChange) {
    const { fleet, author, otherSites } = this.#options;
    // The gateways of another site agree on it as soon as they hear of it.
    if (otherSites.includes(site)) return 'apart';
    if (site !== this.#options.site) throw new LatticeError('SHADOW_INVALID', `Unknown site ${site}.`);
    const checked = (desired: Desired | undefined): ShadowState => {
      checkVersion(desired, version);
      return settings;
    };
    try {
      const [made] = await fleet.change(author, [{ device, settings: checked, isWhole }], { by });
      return made;
    } catch (error) {
      if (isApart(error)) return 'apart';
      throw error;
    }
  }

  /** Each setting waits with the whole value that it is to have. */
  async #wait(key: string, { settings, isWhole = false, version, by }: DesiredChange): Promise<void> {
    const { agreed, waiting } = this.#parts(key);
    checkVersion(agreed, version);
    const after = isWhole ? settings : mergePatch(desiredNow({ agreed, waiting }), settings);
    for (const setting of Object.keys(settings)) {
      const base = agreed?.changed[setting]?.version ?? 0;
      this.records.wait(key, setting, { value: after[setting] ?? null, base, by });
    }
    await this.#durable();
  }

  #parts(key: string): ShadowParts {
    const { records } = this;
    return {
      agreed: records.agreed(key),
      waiting: records.waiting(key),
      reported: records.reported(key),
      nowMs: this.#options.clock.wallMs(),
    };
  }

  #durable(): Promise<void> {
    const { shared } = this.#options;
    return shared.durable(shared.state.vector(), DURABLE_TIMEOUT_MS);
  }
}

function checkVersion(desired: Desired | undefined, version: number | undefined): void {
  const found = desired?.version ?? 0;
  if (version === undefined || version === found) return;
  throw new LatticeError('SHADOW_VERSION', `The shadow has version ${found}, not ${version}.`);
}
