import { onTestFinished } from 'vitest';
import { TestClock } from './clock.ts';
import { TestNode } from './node.ts';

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
    await node.up(...join, ...args);
    return node;
  }

  async destroy(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.destroy())).finally(() => this.clock.uninstall());
  }
}

/** A site that lasts until the current test ends. */
export async function startSite(options?: SiteOptions): Promise<TestSite> {
  const site = await TestSite.start(options);
  onTestFinished(() => site.destroy());
  return site;
}
