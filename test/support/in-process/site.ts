import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { TestClock } from './clock.ts';
import { TestNode } from './node.ts';

/** The most time that `#hurry` skips: a join's catching up, or the request timeouts of a stop without a quorum. Well below their deadlines. */
const HURRY_MS_MAX = 8_000;
const HURRY_STEP_MS = 50;

interface SiteOptions {
  /** Default: 1. */
  nodes?: number;
  /** The time at the start. Default: now. */
  at?: string | number;
  /** Every node's settings.yaml. */
  settings?: object;
  /** For the first node's `lattice serve`. */
  args?: string[];
}

/** A site whose nodes run in the test's process, on a TestClock. */
export class TestSite {
  readonly clock: TestClock;
  readonly nodes: TestNode[] = [];
  readonly #settings: object | undefined;

  private constructor({ at, settings }: SiteOptions) {
    this.clock = TestClock.install(at);
    this.#settings = settings;
  }

  /** For `beforeAll`; call `destroy` in `afterAll`. */
  static async start(options: SiteOptions = {}): Promise<TestSite> {
    const site = new TestSite(options);
    try {
      await site.addNode(...(options.args ?? []));
      while (site.nodes.length < (options.nodes ?? 1)) await site.addNode();
      return site;
    } catch (error) {
      await site.destroy();
      throw error;
    }
  }

  /** The first node. */
  get node(): TestNode {
    return this.nodes[0] as TestNode;
  }

  /** Resolves once the new node has caught up. */
  async addNode(...args: string[]): Promise<TestNode> {
    const join = this.nodes.length === 0 ? [] : ['--join', (await this.node.json('token create')).token];
    const node = await TestNode.prepare();
    this.nodes.push(node);
    if (this.#settings) node.configure(this.#settings);
    // A node saves mesh.json once its parts run. Until then it loads modules, which the clock does not wait for.
    const isCatchingUp = (): boolean => join.length > 0 && existsSync(`${node.dataDir}/mesh.json`);
    await this.#hurry(node.up(...join, ...args), isCatchingUp);
    return node;
  }

  async destroy(): Promise<void> {
    const stopped = Promise.all(this.nodes.map((node) => node.destroy()));
    await this.#hurry(stopped, () => this.nodes.length > 1).finally(() => this.clock.uninstall());
  }

  /** Awaits work that mostly waits for timers, and advances the clock meanwhile, as long as `mayAdvance`. */
  async #hurry(work: Promise<unknown>, mayAdvance: () => boolean): Promise<void> {
    let isDone = false;
    const done = Promise.allSettled([work]).then(() => (isDone = true));
    for (let skippedMs = 0; !isDone && skippedMs < HURRY_MS_MAX;) {
      if (mayAdvance()) {
        await this.clock.advance(HURRY_STEP_MS);
        skippedMs += HURRY_STEP_MS;
      } else await Promise.race([done, sleep(HURRY_STEP_MS)]);
    }
    await work;
  }
}

/** A site that lasts until the current test ends. */
export async function startSite(options?: SiteOptions): Promise<TestSite> {
  const site = await TestSite.start(options);
  onTestFinished(() => site.destroy());
  return site;
}
