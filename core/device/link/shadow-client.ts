import { assertNesting, NESTING_MAX } from '../../base/errors/index.ts';
import { serial } from '../../base/structures/index.ts';
import {
  isObject,
  isSame,
  mergePatch,
  type ShadowDocument,
  type ShadowState,
  shadowDeltaSchema,
  shadowDocumentSchema,
  type TopicKind,
} from '../../protocol/index.ts';
import type { Link } from './device-link.ts';

/** The topics that a shadow client subscribes to. */
export const SHADOW_HEARD: readonly TopicKind[] = [
  'shadow/update/delta',
  'shadow/update/documents',
  'shadow/get/accepted',
  'shadow/get/rejected',
];

/** A setting that the device rejected. */
export type Refusal = { setting: string; reason: string };

export interface ShadowClientOptions {
  /** The device's current state. */
  state: () => ShadowState;
  /** The settings that the shadow set earlier. They stay in force until the whole desired state is known. */
  saved: () => ShadowState;
  /** Applies the whole desired state durably, and resolves with the settings it rejected. `delta` is the part not yet reported. */
  apply: (desired: ShadowState, delta: ShadowState) => Promise<Refusal[]> | Refusal[];
  publish: Link['publish'];
  /** A message could not be parsed or applied. */
  onFault: (error: unknown) => void;
}

/**
 * The device side of the shadow: fetches it on connect, applies the desired state, and reports the actual state and `refused`
 * settings. It follows whole documents, because a delta cannot express a deletion.
 */
export class ShadowClient {
  readonly #options: ShadowClientOptions;
  /** The newest version received on this connection. */
  #version = 0;
  /** The whole desired state, once this connection has received it. */
  #desired: ShadowState | undefined;
  #applied: ShadowState | undefined;
  #refused: Refusal[] = [];
  /** Serialises message handling. */
  readonly #working = serial();

  constructor(options: ShadowClientOptions) {
    this.#options = options;
  }

  linkUp(): void {
    void this.#working(() => {
      this.#version = 0;
      this.#desired = undefined;
    });
    this.#options.publish('shadow/get', '', { qos: 1 });
  }

  /** Returns whether the message was a shadow message. */
  heard(kind: TopicKind, payload: Uint8Array): boolean {
    if (!SHADOW_HEARD.includes(kind)) return false;
    void this.#working(() => this.#take(kind, payload)).catch(this.#options.onFault);
    return true;
  }

  /** Call when the device's state changes locally. */
  report(): void {
    const reported = this.#options.state();
    this.#options.publish('shadow/update', JSON.stringify({ state: { reported } }), { qos: 1 });
  }

  async stop(): Promise<void> {
    await this.#working.idle();
  }

  async #take(kind: TopicKind, payload: Uint8Array): Promise<void> {
    const { apply, state, saved, publish } = this.#options;
    const { version, delta = {}, desired: whole, reported = {}, hasProfiles } = parse(kind, payload);
    // Ignore a stale message that arrived out of order.
    if (version < this.#version) return;
    this.#version = version;
    // Merge a document of version 0 into the saved settings instead of replacing them: the gateway may not have loaded the shadow yet.
    const isWhole = whole !== undefined && (version > 0 || hasProfiles === true);
    const desired = isWhole ? whole : mergePatch(this.#desired ?? saved(), whole ?? delta);
    if (isWhole) this.#desired = whole;
    // Each of this device's reports is echoed on `shadow/update/documents`. Detect the echo, or applying and reporting would loop.
    const isEcho = kind === 'shadow/update/documents' && isSame(this.#applied, { version, desired });
    if (!isEcho) this.#refused = (await apply(desired, delta)).map((refusal) => ({ ...refusal, version }));
    this.#applied = { version, desired };
    // The patch deletes reported keys that `state()` lacks. Exempt the software update keys, `release` and `update`: omitting one of those
    // means that the shadow should keep its last value.
    const { release, update, ...before } = reported;
    const patch = withDeletions(before, { ...state(), refused: this.#refused.length === 0 ? null : this.#refused });
    if (isEcho && isSame(mergePatch(reported, patch), reported)) return;
    publish('shadow/update', JSON.stringify({ state: { reported: patch } }), { qos: 1 });
  }
}

/** `after`, with null for each key that only `before` has, at any depth. */
function withDeletions(before: ShadowState, after: ShadowState): ShadowState {
  const entries = Object.entries(before).map(([name, old]) => {
    const value = Object.hasOwn(after, name) ? after[name] : null;
    return [name, isObject(old) && isObject(value) ? withDeletions(old, value) : value];
  });
  return { ...after, ...Object.fromEntries(entries) };
}

function parse(
  kind: TopicKind,
  payload: Uint8Array,
): { version: number; hasProfiles?: boolean } & ShadowDocument['state'] {
  // No shadow exists yet; the first report creates it.
  if (kind === 'shadow/get/rejected') return { version: 0 };
  const json: unknown = JSON.parse(Buffer.from(payload).toString('utf8'));
  // Allow twice the usual nesting, because the shadow document wraps values that may already be at the limit.
  assertNesting(json, 'SHADOW_INVALID', 'The shadow', 2 * NESTING_MAX);
  if (kind === 'shadow/update/delta') {
    const { version, state } = shadowDeltaSchema.parse(json);
    return { version, delta: state };
  }
  const document = kind === 'shadow/get/accepted' ? json : { ...(json as { current: object }).current, timestamp: 0 };
  const { version, state, inherited } = shadowDocumentSchema.parse(document);
  return { version, hasProfiles: inherited !== undefined, desired: {}, ...state };
}
