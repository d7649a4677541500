import { assertNesting, NESTING_MAX } from '../../errors/index.ts';
import { type ShadowState, shadowDeltaSchema, shadowDocumentSchema, type TopicKind } from '../../protocol/index.ts';
import type { Link } from './device-link.ts';

/** The topics that a shadow client subscribes to. */
export const SHADOW_HEARD: readonly TopicKind[] = ['shadow/update/delta', 'shadow/get/accepted', 'shadow/get/rejected'];

/** A setting that the device rejected. */
export type Refusal = { setting: string; reason: string };

export interface ShadowClientOptions {
  /** The device's current state. */
  state: () => ShadowState;
  /** Applies the desired settings durably, and resolves with those it rejected. */
  apply: (desired: ShadowState) => Promise<Refusal[]> | Refusal[];
  publish: Link['publish'];
  /** A message could not be parsed or applied. */
  onFault: (error: unknown) => void;
}

/**
 * The device side of the shadow: fetches it on connect, applies the desired state, and reports the actual state and `refused`
 * settings.
 */
export class ShadowClient {
  readonly #options: ShadowClientOptions;
  /** The newest version received on this connection. */
  #version = 0;
  /** Serialises message handling. */
  #working: Promise<void> = Promise.resolve();

  constructor(options: ShadowClientOptions) {
    this.#options = options;
  }

  linkUp(): void {
    this.#version = 0;
    this.#options.publish('shadow/get', '', { qos: 1 });
  }

  /** Returns whether the message was a shadow message. */
  heard(kind: TopicKind, payload: Uint8Array): boolean {
    if (!SHADOW_HEARD.includes(kind)) return false;
    this.#working = this.#working.then(() => this.#take(kind, payload)).catch(this.#options.onFault);
    return true;
  }

  /** Call when the device's state changes locally. */
  report(): void {
    const reported = this.#options.state();
    this.#options.publish('shadow/update', JSON.stringify({ state: { reported } }), { qos: 1 });
  }

  async stop(): Promise<void> {
    await this.#working;
  }

  async #take(kind: TopicKind, payload: Uint8Array): Promise<void> {
    const { apply, state, publish } = this.#options;
    const { version, desired } = desiredIn(kind, payload);
    // Ignore a stale message that arrived out of order.
    if (version < this.#version) return;
    this.#version = version;
    const refused = await apply(desired);
    const reported = { ...state(), refused: refused.length === 0 ? null : refused };
    publish('shadow/update', JSON.stringify({ state: { reported } }), { qos: 1 });
  }
}

function desiredIn(kind: TopicKind, payload: Uint8Array): { version: number; desired: ShadowState } {
  // No shadow exists yet; the first report creates it.
  if (kind === 'shadow/get/rejected') return { version: 0, desired: {} };
  const json: unknown = JSON.parse(Buffer.from(payload).toString('utf8'));
  // Allow twice the usual nesting, because the shadow document wraps values that may already be at the limit.
  assertNesting(json, 'SHADOW_INVALID', 'The shadow', 2 * NESTING_MAX);
  if (kind === 'shadow/get/accepted') {
    const { version, state } = shadowDocumentSchema.parse(json);
    return { version, desired: state.delta ?? {} };
  }
  const { version, state } = shadowDeltaSchema.parse(json);
  return { version, desired: state };
}
