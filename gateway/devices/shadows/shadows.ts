import { codeOf, LatticeError, otherSiteAdvice } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  type Json,
  mergePatch,
  type ShadowDocument,
  type ShadowRequest,
  type ShadowState,
} from '../../../core/protocol/index.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import type { Desired, Fleet } from '../desired-config/index.ts';
import type { Sites } from '../multi-site/index.ts';
import { ShadowRecords } from './records.ts';
import { desiredNow, documentOf, fateOf, isEmptyShadow, type ShadowParts } from './view.ts';

/** The desired state that profiles give this site's devices, which go by the names in their topics. */
export interface ShadowProfiles {
  isLoaded(): boolean;
  /** The settings that any profile has or had. */
  settings(): ReadonlySet<string>;
  of(device: string): ShadowState;
  /** The devices that have reported. */
  devices(): Iterable<string>;
  onChange(listener: (device?: string) => void): void;
}

export interface ShadowsOptions {
  site: string;
  otherSites: readonly string[];
  shared: Pick<SharedState, 'doc' | 'state' | 'durable'>;
  /** Commits this site's desired state. Its timeout should be a few seconds. */
  fleet: Pick<Fleet, 'change'>;
  /** Commits desired state at another site, when that site does not share its state with this one. */
  sites?: Pick<Sites, 'rollOut' | 'desired'> | undefined;
  profiles?: ShadowProfiles | undefined;
  author: AuditAuthor;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
}

interface DesiredChange {
  site: string;
  device: string;
  settings: ShadowState;
  /** Replaces objects instead of merging them. */
  isWhole?: boolean;
  version?: number | undefined;
  by: string;
}

/** Limits on a device's reported state. */
const REPORTED_MAX = 128;
const REPORTED_BYTES_MAX = 32 * 1024;
const DURABLE_TIMEOUT_MS = 5_000;
/** Errors that mean that no quorum is reachable. */
const NO_QUORUM = new Set(['COORDINATION_UNAVAILABLE', 'COORDINATION_TIMEOUT']);
export const isNoQuorum = (error: unknown): boolean => NO_QUORUM.has(codeOf(error));

/**
 * Device shadows. Reads use the CRDT state, so they work for every site and without a quorum. Desired state is committed at the
 * device's site, and is pending in the CRDT state until then (see shadow-reconciler.ts).
 */
export class Shadows {
  readonly records: ShadowRecords;
  readonly #options: ShadowsOptions;

  constructor(options: ShadowsOptions) {
    this.#options = options;
    this.records = new ShadowRecords(options.shared);
  }

  /** The desired state without what comes from profiles. */
  own(site: string, device: string): ShadowState {
    return desiredNow(this.#parts(`${site}/${device}`));
  }

  /** False while a document would lack the settings of profiles, which a device would then drop. */
  get isLoaded(): boolean {
    const { profiles } = this.#options;
    return profiles === undefined || profiles.settings().size === 0 || profiles.isLoaded();
  }

  /** Undefined if the device has no desired or reported state. Throws SETTINGS_NOT_LOADED. */
  get(site: string, device: string): ShadowDocument | undefined {
    if (!this.isLoaded) throw new LatticeError('SETTINGS_NOT_LOADED', 'The gateway is waiting for the profiles.');
    const parts = this.#parts(`${site}/${device}`);
    return isEmptyShadow(parts) ? undefined : documentOf(parts);
  }

  /**
   * Changes desired state, superseding the known pending values of the same settings. Rejects with SHADOW_INVALID,
   * SHADOW_VERSION, TRANSACTION_IN_DOUBT, or an audit log or shared state error.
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

  /** Resolves a setting's conflict with any value. Rejects as `desire` does, and if there is no conflict. */
  async settle(site: string, device: string, setting: string, value: Json, by: string): Promise<ShadowDocument> {
    const { waiting, agreed } = this.#parts(`${site}/${device}`);
    if (fateOf(setting, waiting.get(setting) ?? [], agreed) !== 'conflict') {
      throw new LatticeError('SHADOW_INVALID', `There is no conflict on ${setting} of ${device}.`);
    }
    return this.#change({ site, device, settings: { [setting]: value }, isWhole: true, by });
  }

  /** Resolves once the report is durable. Rejects with SHADOW_INVALID, SHADOW_VERSION or a shared state error. */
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
    const { sites, otherSites } = this.#options;
    if (sites && otherSites.includes(change.site) && !this.#sharesStateWith(change.site)) {
      const agreed = await commitAt(sites, change);
      for (const setting of Object.keys(change.settings)) this.records.settle(key, setting, seen.get(setting));
      const advice = otherSiteAdvice(change.site, `\`lattice shadow get ${change.device}\``);
      const warning = `The change is committed, but the device's reports do not come here. ${advice}`;
      // Does not cache the other site's desired state, since this site would never learn of later changes to it.
      return { ...documentOf({ ...this.#parts(key), agreed }), warning };
    }
    const agreed = await this.#agree(change);
    if (agreed === 'apart') {
      await this.#wait(key, change);
    } else {
      this.records.noteAgreed(key, agreed);
      for (const setting of Object.keys(change.settings)) this.records.settle(key, setting, seen.get(setting));
    }
    return documentOf(this.#parts(key));
  }

  /**
   * Whether the CRDT state has writes from `site`. The state replicates only between sites whose MQTT brokers are linked, which is not the
   * case for two sites that run `lattice serve`.
   */
  #sharesStateWith(site: string): boolean {
    return [...this.#options.shared.state.vector().keys()].some((replica) => replica.startsWith(`${site}/`));
  }

  async #agree({ site, device, settings, isWhole = false, version, by }: DesiredChange) {
    const { fleet, author, otherSites } = this.#options;
    // Leaves another site's change pending; that site commits it once the CRDT state has replicated there.
    if (otherSites.includes(site)) return 'apart';
    if (site !== this.#options.site)
      throw new LatticeError('SHADOW_INVALID', `Unknown site ${site}. ${otherSiteAdvice(site)}`);
    const checked = (desired: Desired | undefined): ShadowState => {
      checkVersion(desired, version);
      return settings;
    };
    try {
      const [made] = await fleet.change(author, [{ device, settings: checked, isWhole }], { by });
      return made;
    } catch (error) {
      if (isNoQuorum(error)) return 'apart';
      throw error;
    }
  }

  /** Stores each pending setting as its full value, not as a patch. */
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
    const [{ records }, { site, profiles }] = [this, this.#options];
    const reported = records.reported(key);
    const known = key.startsWith(`${site}/`) ? profiles?.settings() : undefined;
    const inherited = known?.size ? profiles?.of(key.slice(site.length + 1)) : undefined;
    // A device that still reports a profile's setting must learn that it has lost it.
    const isInheriting = inherited && Object.keys({ ...inherited, ...reported.state }).some((name) => known?.has(name));
    return {
      agreed: records.agreed(key),
      waiting: records.waiting(key),
      reported,
      ...(isInheriting && { inherited }),
      nowMs: this.#options.clock.wallMs(),
    };
  }

  #durable(): Promise<void> {
    const { shared } = this.#options;
    return shared.durable(shared.state.vector(), DURABLE_TIMEOUT_MS);
  }
}

async function commitAt(sites: NonNullable<ShadowsOptions['sites']>, change: DesiredChange) {
  const { site, device, settings, version, isWhole, by } = change;
  if (version !== undefined || isWhole)
    throw new LatticeError('SHADOW_INVALID', `Only ${site} can check versions and conflicts. ${otherSiteAdvice(site)}`);
  await sites.rollOut([{ site, device, settings }], by);
  return sites.desired(site, device);
}

function checkVersion(desired: Desired | undefined, version: number | undefined): void {
  const found = desired?.version ?? 0;
  if (version === undefined || version === found) return;
  throw new LatticeError('SHADOW_VERSION', `The shadow has version ${found}, not ${version}.`);
}
