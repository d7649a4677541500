import { assertNesting, NESTING_MAX } from '../../errors/index.ts';
import { type ShadowState, shadowDeltaSchema, shadowDocumentSchema, type TopicKind } from '../../protocol/index.ts';
import type { Link } from './device-link.ts';

/** What a device that follows its shadow `hears`. */
export const SHADOW_HEARD: readonly TopicKind[] = ['shadow/update/delta', 'shadow/get/accepted', 'shadow/get/rejected'];

/** A setting that a device cannot have. */
export type Refusal = { setting: string; reason: string };

export interface ShadowClientOptions {
  /** How the device is. */
  state: () => ShadowState;
  /** Does what it can of what is desired. Resolves with the rest, once what it did will outlast the process. */
  apply: (desired: ShadowState) => Promise<Refusal[]> | Refusal[];
  publish: Link['publish'];
  /** Something that it heard could not be read or done. */
  onFault: (error: unknown) => void;
}

/** A device's side of its shadow: it asks for it when it is connected, does what is desired, and reports how it is and, as `refused`, what it cannot do. */
export class ShadowClient {
  readonly #options: ShadowClientOptions;
  /** Of the newest that was heard on this connection. */
  #version = 0;
  /** One after the other. */
  #working: Promise<void> = Promise.resolve();

  constructor(options: ShadowClientOptions) {
    this.#options = options;
  }

  linkUp(): void {
    this.#version = 0;
    this.#options.publish('shadow/get', '', { qos: 1 });
  }

  /** Whether the message was about the shadow. */
  heard(kind: TopicKind, payload: Uint8Array): boolean {
    if (!SHADOW_HEARD.includes(kind)) return false;
    this.#working = this.#working.then(() => this.#take(kind, payload)).catch(this.#options.onFault);
    return true;
  }

  /** Says how the device is, when that has changed by itself. */
  report(): void {
    const reported = this.#options.state();
    this.#options.publish('shadow/update', JSON.stringify({ state: { reported } }), { qos: 1 });
  }

  /** Resolves when nothing is being done any more. */
  async stop(): Promise<void> {
    await this.#working;
  }

  async #take(kind: TopicKind, payload: Uint8Array): Promise<void> {
    const { apply, state, publish } = this.#options;
    const { version, desired } = desiredIn(kind, payload);
    // It was overtaken on its way.
    if (version < this.#version) return;
    this.#version = version;
    const refused = await apply(desired);
    const reported = { ...state(), refused: refused.length === 0 ? null : refused };
    publish('shadow/update', JSON.stringify({ state: { reported } }), { qos: 1 });
  }
}

function desiredIn(kind: TopicKind, payload: Uint8Array): { version: number; desired: ShadowState } {
  // There is no shadow yet: the first report makes it.
  if (kind === 'shadow/get/rejected') return { version: 0, desired: {} };
  const json: unknown = JSON.parse(Buffer.from(payload).toString('utf8'));
  // A document wraps values that were themselves up to the limit.
  assertNesting(json, 'SHADOW_INVALID', 'The shadow', 2 * NESTING_MAX);
  if (kind === 'shadow/get/accepted') {
    const { version, state } = shadowDocumentSchema.parse(json);
    return { version, desired: state.delta ?? {} };
  }
  const { version, state } = shadowDeltaSchema.parse(json);
  return { version, desired: state };
}
