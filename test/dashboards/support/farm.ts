import type { MqttClient } from 'mqtt';
import type { Page } from 'playwright-core';
import { expect, vi } from 'vitest';
import { type Call, callGateways, gatewayRequest, type Operation } from '../../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { connect } from '../../server/served-node.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';
import { TasmotaPlug } from '../../support/tasmota-plug.ts';
import { sweep } from '../../support/tier.ts';
import { type Browser, launchBrowser } from './browser.ts';
import { calendarAt, FARM_DEVICES, historyOf, type Metrics, type Reading, sensorsAt } from './farm-history.ts';
import { auditPage } from './page-audit.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from './session.ts';

/** A phone and a desktop, in pixels. */
export const WIDTHS = [360, 1280] as const;
/** The widths for a scenario that does not depend on width: only the phone's, except in `test:full`. */
export const SWEPT_WIDTHS = sweep<readonly number[]>([WIDTHS[0]], WIDTHS);
const REPORT_INTERVAL_MS = 10_000;
const ZIGBEE = ['door', 'leak'];
const POLL = { timeout: 60_000, interval: 100 };

/** One `lattice serve` with the devices of FARM_DEVICES, and one Chromium. A test must undo what it saves. */
export class Farm {
  readonly calendar = calendarAt(Date.now());
  mesh!: TestNode;
  /** The operator's session. */
  api!: ConsoleSession;
  fan!: TasmotaPlug;
  valve!: TasmotaPlug;
  #browser!: Browser;
  #client!: MqttClient;
  readonly #cleanup = new AsyncDisposableStack();
  readonly #pages: Page[] = [];
  readonly #pageErrors: string[] = [];
  readonly #held = new Map<string, Metrics>();

  async start(): Promise<void> {
    const browser = launchBrowser({ timezoneId: this.calendar.timeZone });
    this.#cleanup.defer(async () => (await browser).close());
    [this.#browser] = await Promise.all([browser, this.#startSite()]);
  }

  stop(): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  /** Closes a test's pages, restores the sensors' values, and fails if a page threw an error. */
  async reset(): Promise<void> {
    await Promise.all(this.#pages.splice(0).map((page) => page.close()));
    const held = [...this.#held.keys()].filter((device) => device in FARM_DEVICES);
    this.#held.clear();
    await Promise.all(held.map((device) => this.#publish(device)));
    expect(this.#pageErrors.splice(0)).toEqual([]);
  }

  /** Opens a page as `user`, or as the operator. Pages share cookies, so this also switches all open pages to that user. */
  async open(
    path: string,
    { width = 1280, user }: { width?: number; user?: Parameters<typeof logIn>[1] } = {},
  ): Promise<Page> {
    const url = consoleUrlOf(this.mesh);
    const { cookie } = user === undefined ? this.api : await logIn(this.mesh, user);
    const [name = '', value = ''] = cookie.split(/=(.*)/);
    await this.#browser.context.addCookies([{ name, value, url, httpOnly: true }]);
    const page = await this.#browser.context.newPage();
    this.#pages.push(page);
    page.on('pageerror', (error) => this.#pageErrors.push(String(error)));
    await page.setViewportSize({ width, height: 800 });
    await page.goto(url + path);
    return page;
  }

  check(page: Page, name: string): Promise<void> {
    return auditPage(page, name, 'page');
  }

  call<Op extends Operation>(op: Op, call?: Call<Op>) {
    return callGateways(this.mesh.endpoints, op, call);
  }

  run(...args: string[]): ReturnType<typeof lattice> {
    return lattice(...args, '--data', this.mesh.dataDir);
  }

  /** Publishes a reading. A sensor of the farm repeats these values until the test ends. */
  async report(device: string, metrics: Metrics): Promise<void> {
    this.#held.set(device, { ...this.#held.get(device), ...metrics });
    await this.#publish(device);
  }

  /** Writes history straight to the store. */
  async write(device: string, readings: Iterable<Reading>): Promise<void> {
    const account = this.mesh.endpoints;
    const lines = Array.from(readings, ([tsMs, metrics]) => {
      const fields = Object.entries(metrics).map(([name, value]) => `${name}=${Number(value)}`);
      return `reading,device=${device},site=${account.site} ${fields.join()} ${tsMs}`;
    });
    const request = { account, method: 'POST', body: Buffer.from(lines.join('\n')) };
    await gatewayRequest(`${account.store.url}/write?db=lattice&precision=ms`, request);
  }

  async #startSite(): Promise<void> {
    this.mesh = this.#cleanup.adopt(await TestNode.prepare(), (mesh) => mesh.destroy());
    await this.mesh.up();
    const devices = Object.keys(FARM_DEVICES);
    await vi.waitFor(() => this.call(SETTINGS.set, { body: { timeZone: this.calendar.timeZone } }), POLL);
    await Promise.all(devices.map((device) => this.write(device, historyOf(device, this.calendar, Date.now()))));
    const client = async () =>
      this.#cleanup.adopt(await connect(this.mesh, this.mesh.endpoints), (each) => each.endAsync(true));
    const plug = async (name: string) => TasmotaPlug.attach(await client(), name);
    [this.api, this.#client, this.fan, this.valve] = await Promise.all([
      logIn(this.mesh),
      client(),
      plug('fan'),
      plug('valve'),
    ]);
    const reportAll = () => Promise.all(devices.map((device) => this.#publish(device)));
    await reportAll();
    // Ignores publish errors, since `stop` may close the MQTT client while `reportAll` is running.
    this.#cleanup.adopt(
      setInterval(() => reportAll().catch(() => {}), REPORT_INTERVAL_MS),
      clearInterval,
    );
    await this.#label();
  }

  async #label(): Promise<void> {
    const { site } = this.mesh.endpoints;
    for (const [device, body] of Object.entries(FARM_DEVICES))
      await vi.waitFor(() => this.call(DEVICES.label, { params: { site, device }, body }), POLL);
    await vi.waitFor(async () => {
      const listed = JSON.stringify((await this.api.send('GET', '/api/devices')).body);
      for (const { label } of Object.values(FARM_DEVICES)) expect(listed).toContain(label);
    }, POLL);
  }

  #publish(device: string): Promise<unknown> {
    if (device === 'fan' || device === 'valve') return this[device].report();
    const topic = ZIGBEE.includes(device)
      ? `zigbee2mqtt/${device}`
      : meshTopic(this.mesh.endpoints.site, device, 'state');
    const metrics = { ...sensorsAt(this.calendar, Date.now())[device], ...this.#held.get(device) };
    return this.#client.publishAsync(topic, JSON.stringify(metrics), { qos: 1 });
  }
}
