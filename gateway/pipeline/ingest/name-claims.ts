import { ADMIN_USERNAME } from '../../../core/auth/index.ts';
import type { DeclarationStore } from '../../../core/inputs/index.ts';
import {
  deviceKey,
  type InputMessage,
  isProbe,
  LOCAL_SOURCE,
  MESH_ROOT,
  plainAccount,
  separateName,
  sourceOfAccount,
} from '../../../core/protocol/index.ts';

/*
 * A claim records that a source (one MQTT bridge, or all local clients together) uses a device name. The first source keeps the name, and
 * each later source's device is stored under a separate name. Claims are saved in the `DeclarationStore`, so they reach the disk and the
 * other gateways before the message is acknowledged. Only names that a bridge has used have claims, so a known device without any is local.
 */

export interface Claim {
  source: string;
  sinceMs: number;
  isSeparate?: true;
  /**
   * It is only a guess that `source` owns the device's name, since the device predates gateways distinguishing bridges from local clients.
   */
  isGuess?: true;
  /** When this source lost the name, under which its earlier readings remain. */
  heldUntilMs?: number;
}

/** Evidence of whether a device name belongs to a local client or an MQTT bridge, for a name with no recorded owner (`Claim`). */
export interface ClaimEvidence {
  originOf(site: string, device: string, login: string): 'new' | 'local' | 'unknown';
  /** Whether a bridge whose decoded devices have no prefix must leave this name to a known device, or to the account that it begins with. */
  isReserved?(site: string, device: string, source: string): boolean;
  /** Before this time, a broker may not have marked this login's messages as bridged. */
  markedSinceMs(login: string): number;
}

type Named = { site: string; device: string };
type Message = Pick<InputMessage, 'account' | 'receivedMs' | 'isOffDelay'> & { topic?: string };

export const CLAIMS = 'claims';
const SCOPE = 'claims/$bridges/';
/** If a local client reports under a name within this time of a guessed claim (`isGuess`), it takes the name back from the bridge. */
const GUESS_MS = 86_400_000;

export class NameClaims {
  /** Changes whenever a claim does. */
  revision = 0;
  /** The keys (`site/device`) that have claims. */
  readonly keys = new Set<string>();
  /**
   * Called when a message on the Lattice topic of the device `wanted` is stored under another name, because another source holds that one.
   */
  onSeparated: (wanted: Named) => void = () => {};
  /** The subset of `keys` with a name conflict, because of which one source's device is stored as `SOURCE.DEVICE` instead. */
  readonly #contested = new Set<string>();
  readonly #store: DeclarationStore;
  readonly #evidence: ClaimEvidence;

  constructor(store: DeclarationStore, evidence: ClaimEvidence) {
    [this.#store, this.#evidence] = [store, evidence];
  }

  /** Updates `keys` from the declaration store. Call it for each scope (store key) that was loaded, or changed by another gateway. */
  noteChanged(scope: string): void {
    if (!scope.startsWith(SCOPE)) return;
    const key = scope.slice(SCOPE.length);
    this.keys[this.#store.get(scope, CLAIMS) ? 'add' : 'delete'](key);
    this.#contested[this.of(key).some(({ isSeparate }) => isSeparate) ? 'add' : 'delete'](key);
    this.revision++;
  }

  of(key: string): readonly Claim[] {
    return this.keys.has(key) ? (this.#store.get(SCOPE + key, CLAIMS) as Claim[]) : [];
  }

  /**
   * Claims the device name for the message's source. Returns that name, or a separate one if another source holds it; renames are not
   * applied. Throws STATE_FULL rather than let two sources share a name.
   */
  place({ site, device }: Named, message: Message, saves = true): string {
    if (this.keys.size === 0 && sourceOfAccount(message.account) === LOCAL_SOURCE) return device;
    if (message.account === '' || message.account === ADMIN_USERNAME || isProbe(device)) return device;
    const key = deviceKey(site, device);
    const before = this.of(key);
    const source = this.#sourceOf(message, before);
    const claims = this.#claim({ site, device }, source, message, before);
    if (claims !== before && saves) this.#save(key, claims);
    if (!claims.some((each) => each.source === source && each.isSeparate)) return device;
    return this.place({ site, device: separateName(source, device) }, message, saves);
  }

  /** Frees the name of a removed device. Devices that are stored as `SOURCE.DEVICE` because that name was taken keep their longer names. */
  release({ site, device }: Named): void {
    for (const key of [deviceKey(site, device), ...this.#contested]) {
      if (!key.startsWith(`${site}/`)) continue;
      const [claims, wanted] = [this.of(key), key.slice(site.length + 1)];
      const kept = claims.filter((each) => (each.isSeparate ? separateName(each.source, wanted) : wanted) !== device);
      if (kept.length < claims.length) this.#save(key, kept);
    }
  }

  #sourceOf({ account, receivedMs, isOffDelay }: Message, claims: readonly Claim[]): string {
    const unmarked = claims.find(({ source }) => source !== account && plainAccount(source) === account);
    const isUnmarked =
      unmarked && (isOffDelay || (!unmarked.isSeparate && receivedMs < this.#evidence.markedSinceMs(account)));
    return isUnmarked ? unmarked.source : sourceOfAccount(account);
  }

  #claim({ site, device }: Named, source: string, message: Message, claims: readonly Claim[]): readonly Claim[] {
    const { account, receivedMs: sinceMs } = message;
    const holder = claims.find(({ isSeparate }) => !isSeparate);
    const local = { source: LOCAL_SOURCE, sinceMs };
    // A local client whose username is the device name always wins that name, since commands and updates are addressed by it.
    const isOwner =
      source === LOCAL_SOURCE && (account === device || (holder?.isGuess && sinceMs < holder.sinceMs + GUESS_MS));
    if (isOwner && claims.length > 0 && holder?.source !== LOCAL_SOURCE) {
      const others = claims.filter((each) => each.source !== LOCAL_SOURCE);
      return [
        local,
        ...others.map((each): Claim => (each === holder ? { ...each, isSeparate: true, heldUntilMs: sinceMs } : each)),
      ];
    }
    if (claims.some((each) => each.source === source)) return claims;
    const separate: Claim = { source, sinceMs, isSeparate: true };
    if (holder !== undefined) return [...claims, separate];
    if (source === LOCAL_SOURCE) return claims;
    const origin = this.#evidence.originOf(site, device, plainAccount(account));
    const isReserved = !message.topic?.startsWith(`${MESH_ROOT}/`) && this.#evidence.isReserved?.(site, device, source);
    if (origin === 'local' || isReserved) return [...claims, local, separate];
    return [...claims, { source, sinceMs, ...(origin === 'unknown' && { isGuess: true }) }];
  }

  #save(key: string, claims: readonly Claim[]): void {
    this.#store.set(SCOPE + key, CLAIMS, claims.some(({ source }) => source !== LOCAL_SOURCE) ? claims : undefined);
    this.noteChanged(SCOPE + key);
  }
}
