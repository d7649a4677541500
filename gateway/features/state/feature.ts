import type { FastifyInstance } from 'fastify';
import { assertGranted, mayRead, notGranted, prefixOf } from '../../../core/auth/index.ts';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { delay } from '../../../core/base/time/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { REPEATED_HEADER } from '../../../core/operations/coordination.ts';
import { STATE, WAIT_MS_MAX } from '../../../core/operations/state.ts';
import { router } from '../../api/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { COLLECTION, SharedObjects } from './objects.ts';

const WATCHES_MAX = 1_024;
const SAVE_MS_MAX = 5_000;
/** How long a write waits for the other gateways, so that a client reads it there too. A silent partition costs this much until it is noticed. */
const REPLICATE_MS_MAX = 500;
/** A watch gets the changes of this time together. */
const GATHER_MS = 20;

/** Users' own maps, sets and counters, in the gateways' CRDT state. */
export const userState = defineFeature({
  name: 'state',
  needs: ['state'],
  start: (site) => ({ routes: (app) => serve(app, site) }),
});

function serve(app: FastifyInstance, { config, clock, state: { shared } }: Needs<'state'>): void {
  const [route, objects, changes] = [router(app), new SharedObjects(shared, config.site, clock), new Changes(shared)];
  const watches = quotasOf(app).of('state watches', WATCHES_MAX);
  const loaded = async (): Promise<void> => {
    await shared.caughtUp();
    if (!shared.isWhole || !shared.hasSiteState) throw unavailable('is still loading the shared state');
  };

  route(STATE.list, async ({ query: { prefix } }, { identity }) => {
    await loaded();
    return objects.list((name) => name.startsWith(prefix) && mayRead(identity, name));
  });
  route(STATE.get, async ({ query: { name, key, after }, user }, { identity }, reply) => {
    if (!mayRead(identity, name)) throw notGranted(identity, name);
    await loaded();
    const value = objects.read(name, key);
    if (value.version !== after) return value;
    if (!watches.takeUntilClosed(reply.raw, user)) throw unavailable(`has reached its limit of ${WATCHES_MAX} watches`);
    const ended = new AbortController();
    const stop = changes.listen(objects.keyOf(name), () => ended.abort());
    reply.raw.once('close', () => ended.abort());
    if (!reply.raw.destroyed) await delay(clock, WAIT_MS_MAX, ended.signal);
    stop();
    if (reply.raw.destroyed) return value;
    await delay(clock, GATHER_MS);
    await loaded();
    return objects.read(name, key);
  });
  route(STATE.change, async ({ body: { name, change }, user }, { identity, headers }, reply) => {
    assertGranted(identity, name);
    await loaded();
    // A client that has left has retried elsewhere, and this write could undo its later ones.
    if (reply.raw.destroyed) throw unavailable('was too slow');
    const counter = await Promise.try(() => objects.change(name, change, prefixOf(identity, name))).catch((error) => {
      if (codeOf(error) === 'QUOTA_EXCEEDED') quotasOf(app).noteRefusal('shared state', user);
      throw error;
    });
    await shared.flushed(SAVE_MS_MAX).catch((cause) => {
      throw new LatticeError('COORDINATION_TIMEOUT', 'This gateway has not saved the change to its disk.', { cause });
    });
    await shared.replicated(REPLICATE_MS_MAX).catch(() => {});
    return { counter, isRetry: headers[REPEATED_HEADER] === 'true' };
  });
}

const unavailable = (why: string) => new LatticeError('COORDINATION_UNAVAILABLE', `This gateway ${why}.`);

/** The state reports every device's values too, so all watches share one listener, and without a watch there is none. */
class Changes {
  readonly #shared: SharedState;
  readonly #listeners = new Map<string, Set<() => void>>();
  #stop: (() => void) | undefined;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  /** Returns a function that removes the listener. */
  listen(key: string, listener: () => void): () => void {
    this.#stop ??= this.#shared.state.onChange((place) => {
      if (place.collection === COLLECTION) for (const each of this.#listeners.get(place.key) ?? []) each();
    });
    const ofKey = this.#listeners.getOrInsertComputed(key, () => new Set()).add(listener);
    return () => {
      if (ofKey.delete(listener) && ofKey.size === 0) this.#listeners.delete(key);
      if (this.#listeners.size > 0) return;
      this.#stop?.();
      this.#stop = undefined;
    };
  }
}
