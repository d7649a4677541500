import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { schemasLike } from '../../../../core/device/definition/index.ts';
import { ShadowClient } from '../../../../core/device/link/index.ts';
import { SettingsFile } from '../../../../core/device/uplink/index.ts';
import { mergePatch, parseMeshTopic, type ShadowState, type TopicKind } from '../../../../core/protocol/index.ts';
import { type Desired, nextDesired } from '../../../../gateway/devices/desired-config/index.ts';
import { DeltaPublisher } from '../../../../gateway/devices/shadows/delta-publisher.ts';
import { documentOf } from '../../../../gateway/devices/shadows/view.ts';

const FIRST_SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
const DEFAULTS = { min: 10, max: 20, mode: 'auto', plan: { day: 1 } };
type Settings = typeof DEFAULTS;

/**
 * Simulates a device and a gateway that synchronize the device's settings. Messages wait in one queue per direction until the test delivers
 * them.
 */
class World {
  agreed: Desired | undefined;
  inherited: ShadowState | undefined;
  reported: ShadowState = {};
  settings!: SettingsFile<Settings>;
  readonly offered: Settings[] = [];
  readonly clock = new VirtualClock();
  isOnline = false;
  isPublishFailing = false;
  readonly #folder = mkdtempSync(join(tmpdir(), 'lattice-settings-'));
  #client!: ShadowClient;
  #publisher: DeltaPublisher | undefined;
  #onChange = (_change: object): void => {};
  #down: [TopicKind, string][] = [];
  #up: [TopicKind, string][] = [];

  static async start(): Promise<World> {
    const world = new World();
    onTestFinished(() => rmSync(world.#folder, { recursive: true }));
    world.restartGateway();
    await world.restartDevice();
    world.connect(true);
    return world;
  }

  restartGateway(): void {
    this.#publisher?.stop();
    const onChange = (listener: (change: object) => void) => {
      this.#onChange = listener;
      return () => {};
    };
    this.#up = [];
    this.#publisher = new DeltaPublisher({
      site: 'home',
      clock: this.clock,
      shared: { isWhole: true, state: { onChange } as never },
      shadows: { isLoaded: true, get: () => this.#document(), records: { keys: () => ['home/pi'] } as never },
      isOwner: () => true,
      isOffline: () => !this.isOnline,
      publish: async (topic, payload) => {
        if (this.isPublishFailing) throw new Error('No broker.');
        if (this.isOnline) this.#down.push([parseMeshTopic(topic)!.kind, payload]);
      },
    });
    this.#publisher.start();
  }

  async restartDevice(): Promise<void> {
    this.connect(false);
    this.settings = await SettingsFile.open<Settings>({
      path: join(this.#folder, 'settings.json'),
      schemas: schemasLike(DEFAULTS),
      defaults: DEFAULTS,
      accept: (settings) => {
        this.offered.push(settings);
        if (settings.min > settings.max) throw new Error('min exceeds max.');
      },
      onDamaged: (reason) => expect.fail(reason),
    });
    this.#client = new ShadowClient({
      state: () => this.settings.current,
      saved: () => this.settings.saved,
      apply: (desired) => this.settings.apply(desired),
      publish: (kind, payload) => this.#up.push([kind, String(payload)]) > 0,
      onFault: (error) => expect.fail(String(error)),
    });
  }

  connect(isOnline: boolean): void {
    this.isOnline = isOnline;
    this.#down = [];
    this.#up = [];
    if (isOnline) this.#client.linkUp();
  }

  set(patch: ShadowState): this {
    this.agreed = nextDesired(this.agreed, patch, { nowMs: 0 });
    this.#onChange({ collection: 'shadow', key: 'home/pi' });
    return this;
  }

  async toDevice(): Promise<void> {
    const [kind, payload = ''] = this.#down.shift() ?? [];
    if (kind !== undefined) this.#client.heard(kind, Buffer.from(payload));
    await this.#client.stop();
  }

  toGateway(): void {
    const [kind, payload = ''] = this.#up.shift() ?? [];
    if (kind === 'shadow/get') this.#down.push(['shadow/get/accepted', JSON.stringify(this.#document())]);
    if (kind !== 'shadow/update') return;
    this.reported = mergePatch(this.reported, JSON.parse(payload).state.reported);
    this.#onChange({ collection: 'shadow', key: 'home/pi' });
  }

  /** Delivers messages until there are none, and fails if that never happens. */
  async settle(): Promise<void> {
    this.clock.advance(61_000);
    for (let round = 0; this.#up.length + this.#down.length > 0; round++) {
      expect(round).toBeLessThan(200);
      await this.toDevice();
      this.toGateway();
      this.clock.advance(50);
    }
  }

  #document() {
    const reported = { state: this.reported, changedMs: {} };
    return documentOf({ agreed: this.agreed, inherited: this.inherited, waiting: new Map(), reported, nowMs: 0 });
  }
}

it.each(Array.from({ length: 40 }, (_, at) => FIRST_SEED + at))(
  'ends at the desired settings over the defaults, and never sees half a change (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    const pick = <T>(...choices: T[]): T => choices[random.below(choices.length)] as T;
    const world = await World.start();
    for (let step = 1; step <= 80; step++) {
      const min = random.below(100);
      await pick<() => unknown>(
        () => world.set(pick<ShadowState>({ min, max: min + 10 }, { min: null, max: null })),
        () => world.set({ mode: pick<string | number | null>('eco', 'auto', 7, null) }),
        () => world.set({ plan: pick(null, { [pick('day', 'night')]: pick(min, null) }) }),
        () => world.clock.advance(50),
        () => world.toDevice(),
        () => world.toGateway(),
        () => world.connect(pick(true, true, false)),
        pick<() => unknown>(
          () => world.restartGateway(),
          () => Object.assign(world, { isPublishFailing: !world.isPublishFailing }),
          async () => {
            const before = world.settings.current;
            await world.restartDevice();
            expect(world.settings.current).toEqual(before);
          },
        ),
      )();
      if (step % 20 !== 0) continue;
      world.isPublishFailing = false;
      if (!world.isOnline) world.connect(true);
      await world.settle();
      const { plan, ...desired } = world.agreed?.settings ?? {};
      const isRefused = desired['mode'] === 7;
      const expected = { ...DEFAULTS, ...desired, plan: { ...DEFAULTS.plan, ...(plan as object) } };
      expect(world.settings.current).toEqual(isRefused ? { ...expected, mode: expect.any(String) } : expected);
      const refused = isRefused ? [expect.objectContaining({ setting: 'mode' })] : undefined;
      expect(world.reported).toEqual({ ...world.settings.current, refused });
    }
    expect(world.offered.filter(({ min, max }) => max !== min + 10)).toEqual([]);
  },
);

it('refuses a change as one, takes later changes, and applies it once it is completed', async () => {
  const world = await World.start();
  await world.set({ min: 50, max: 40 }).settle();
  await world.set({ mode: 'eco' }).settle();
  const refused = [{ setting: 'min' }, { setting: 'max' }];
  expect(world.reported).toMatchObject({ ...DEFAULTS, mode: 'eco', refused });
  await world.set({ max: 60 }).settle();
  expect(world.reported).toEqual({ ...DEFAULTS, mode: 'eco', min: 50, max: 60 });
  await world.set({ max: null }).settle();
  expect(world.reported).toMatchObject({ max: 60, refused: [{ setting: 'max', version: 4 }] });
});

it('keeps its settings while the site has no desired state, until they are deleted', async () => {
  const world = await World.start();
  await world.set({ mode: 'eco' }).settle();
  world.agreed = undefined;
  world.connect(true);
  await world.settle();
  expect(world.settings.current.mode).toBe('eco');
  await world.set({ mode: null }).settle();
  expect(world.settings.current).toEqual(DEFAULTS);
});

it('gets a deletion that a gateway did not send before its restart, or failed to send', async () => {
  const world = await World.start();
  await world.set({ mode: 'eco', min: 1 }).settle();
  world.set({ mode: null }).restartGateway();
  await world.settle();
  expect(world.settings.current.mode).toBe('auto');
  world.isPublishFailing = true;
  await world.set({ min: null }).settle();
  world.isPublishFailing = false;
  await world.settle();
  expect(world.settings.current).toEqual(DEFAULTS);
});

it("drops a profile's setting that it has lost, though it has no desired state of its own", async () => {
  const world = await World.start();
  for (const inherited of [{ mode: 'eco' }, {}]) {
    world.inherited = inherited;
    world.connect(true);
    await world.settle();
    expect(world.settings.current).toEqual({ ...DEFAULTS, ...inherited });
  }
});
