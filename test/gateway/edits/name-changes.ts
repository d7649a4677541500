import { generateKeyPairSync, randomUUID, X509Certificate } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connectAsync, type MqttClient } from 'mqtt';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { siteKeysOf } from '../../../cli/clients/site-keys.ts';
import { type ServeTimeOptions, sourceOf } from '../../../cli/commands/time/serve.ts';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { WARNING_HEADER } from '../../../core/clients/gateway-client/index.ts';
import { BOOT_FILES, makePiImage } from '../../firmware-shim/flash/pi-image.ts';
import { eventually } from '../../support/eventually.ts';
import { TestCommand } from '../../support/in-process/index.ts';
import type { TestMesh } from '../../support/mesh.ts';
import { ARE_PEERS_REQUIRED, isInstalled } from '../../support/peers.ts';
import { IS_FULL } from '../../support/tier.ts';
import { USES, type Use } from './name-uses.ts';

/**
 * Scenarios of device name changes. A move is either "FROM TO" for a rename, or "FROM TO new|old" for a merge that keeps the new or the old
 * device's name. `names` maps each device's original name to its name after the moves.
 */
const CHANGES: Record<string, [moves: string[], names: Record<string, string>]> = {
  rename: [['pi pump-2'], { pi: 'pump-2' }],
  'chained rename': [['first second', 'second third'], { first: 'third' }],
  'rename back': [['back away', 'away back'], { back: 'back' }],
  swap: [['left aside', 'right left', 'aside right'], { left: 'right', right: 'left' }],
  'reuse of a freed name': [['worn oven', 'oven fresh new', 'fresh oven'], { fresh: 'oven' }],
  'merge under the new name': [['broken heir new'], { heir: 'heir' }],
  'merge under the old name': [['kiln young old'], { young: 'kiln' }],
  'rename of a hub and its device': [['zb bridge', 'zb.0x1 door'], { zb: 'bridge', 'zb.0x1': 'door' }],
  'rename in a hub': [['zb.was zb.now old'], { 'zb.now': 'zb.was' }],
};
const SUBJECTS = Object.values(CHANGES)
  .flatMap(([, names]) => Object.entries(names))
  .map(([own, name], at) => ({ own, name, level: 7_101 + at }));
const SENSORS = [...['worn', 'broken', 'kiln', 'zb.was', 'spare'].map((own) => ({ own, level: 0 })), ...SUBJECTS];
/**
 * Names that no device has, each with the hint that the user must get: a typo, and the middle name of the renames first → second → third.
 */
const STRANGERS = [
  { name: 'spore', level: 7_201, advice: 'Did you mean spare' },
  { name: 'second', level: 7_202, advice: 'second is now named third' },
];

/**
 * `npm run test:full` tries every command and route in USES with every device name. Other runs try only the pairs in which the command or
 * route matches MAIN_USES, or the name is in MAIN_NAMES.
 */
const MAIN_USES = /^(device show|input add|device call|shadow set|POST \/data\/export|GET \S+\/name$)/;
const MAIN_NAMES = ['pump-2', 'right', 'door', 'spore'];
/** The limit on concurrent traces for each user. */
const TRACES_MAX = 8;
const CAN_FLASH = ARE_PEERS_REQUIRED || ['mcopy', 'mkfs.fat', 'sfdisk'].every(isInstalled);
/** The ELF header of an arm64 program. */
const NODE = Buffer.from(`7f454c46${'00'.repeat(14)}b700`.padEnd(128, '0'), 'hex');

/**
 * Tests the commands and routes that take a device name, after the renames and merges in CHANGES. Commands run in this process, for all
 * devices at once.
 */
export function testNameChanges(mesh: () => TestMesh): void {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const shared = {
    board: '',
    file: '',
    card: '',
    key: JSON.stringify(publicKey.export({ type: 'spki', format: 'pem' })),
  };
  let [traffic, csrfToken, attempts] = ['', '', 0];
  let client: MqttClient;
  let hub: MqttClient;
  const soon = (check: () => unknown) => eventually(check, 60_000, 100);
  const send = (own: string, kind: string, payload: object | string, retain = false) =>
    client.publishAsync(
      `mesh/v1/home/${own}/${kind}`,
      typeof payload === 'string' ? payload : JSON.stringify(payload),
      { qos: 1, retain },
    );
  const report = ({ own, level }: (typeof SENSORS)[0]) =>
    own.includes('.')
      ? hub.publishAsync(`zigbee2mqtt/${own.slice(3)}`, JSON.stringify({ level }), { qos: 1 })
      : send(own, 'state', { level });

  async function request(line: string): Promise<string> {
    const [, method = '', path = '', body] = /^(\S+) (\S+)(?: (.*))?/.exec(line) ?? [];
    const { gateways, console: page, username, password } = mesh().endpoints;
    const { origin } = new URL(/^\/(api|record)\b/.test(path) ? page : gateways[0]!.http);
    const headers = {
      authorization: basicAuthHeader(username, password),
      origin,
      'x-csrf-token': csrfToken,
      ...(body && { 'content-type': 'application/json' }),
    };
    const response = await fetch(origin + path, { method, headers, body: body ?? null });
    let text = '';
    for await (const chunk of response.body ?? []) {
      text += Buffer.from(chunk);
      if (/^data: .*\n\n/m.test(text)) break;
    }
    if (text.startsWith('{"cert"')) return new X509Certificate(JSON.parse(text).cert).subject;
    return text + (response.headers.get(WARNING_HEADER) ?? '');
  }

  const start = (line: string) =>
    new TestCommand([...line.split(' ').map((word) => word.replaceAll('+', ' ')), '--data', mesh().dataDir]);

  async function run(line: string): Promise<string> {
    if (/^[A-Z]/.test(line)) return line === 'MQTT' ? traffic : request(line);
    // `time serve` runs until a signal, so this only returns the login that it would use.
    const [, device] = /^time serve --device (.*)/.exec(line) ?? [];
    if (device) return JSON.stringify(await sourceOf({ data: mesh().dataDir, device } as ServeTimeOptions));
    const { stdout, stderr } = await start(line).ended;
    return stderr + stdout;
  }

  async function attempt(use: Use, subject: { name: string; own?: string; level: number }, advice?: string) {
    const password = await siteKeysOf(mesh().dataDir).devicePassword(subject.own ?? subject.name);
    const values = {
      ...shared,
      ...subject,
      password,
      tag: `t${++attempts}x`,
      uuid: randomUUID(),
      timeout: advice ? 1 : 60,
    };
    const fill = (text: string): string => text.replace(/\$([a-z]+)/g, (_, key: 'name') => values[key]);
    const [line, proof] = [fill(use.run), new RegExp(fill(advice ?? use.shows), use.in === 'MQTT' ? '' : 's')];
    if (use.before) await run(fill(use.before));
    if (line.startsWith('shadow watch')) return watch(line, subject.own ?? subject.name, proof);
    const output = await run(line);
    if (advice === undefined && !use.isRepeat) expect(output, line).not.toMatch(/No live device|is now named/);
    // Console requests (GET /api/...) are retried, since the console's copy of the device state lags behind the gateways.
    const source = advice ? undefined : (use.in ?? (line.startsWith('GET /api/') ? line : undefined));
    if (source === undefined) return expect(output, line).toMatch(proof);
    await soon(async () => expect(await run(fill(source)), `${line}: ${output}`).toMatch(proof));
  }

  async function watch(line: string, own: string, proof: RegExp): Promise<void> {
    const command = start(line);
    onTestFinished(async () => void (await command.interrupt()));
    await vi.waitFor(async () => {
      await send(own, 'shadow/update/documents', {
        current: { state: { desired: { mark: `of ${own}` } }, metadata: {}, version: 1 },
        timestamp: 1,
      });
      expect(command.printed.stdout, command.printed.stderr).toContain('Version');
    }, 60_000);
    expect(command.printed.stderr + command.printed.stdout).toMatch(proof);
  }

  async function move(text: string): Promise<void> {
    const [from, to, keep] = text.split(' ');
    const body = JSON.stringify({ to, ...(keep && { keep, interleave: true }) });
    expect(await run(`POST /devices/home/${from}/${keep ? 'merge' : 'rename'} ${body}`)).toContain('"id"');
  }
  const moved = () => soon(async () => expect(await run('GET /data/edits')).not.toMatch(/"(running|waiting)"/));
  /**
   * Waits until the alert history shows the device's value. Callers fire one alert at a time, since ten simultaneous alerts are combined
   * into one event that has no values.
   */
  const alerted = (name: string, level: number) =>
    soon(async () => expect(await run(`GET /alerts/history?device=${name}`)).toContain(`"value":${level}`));

  beforeAll(async () => {
    client = await connectToBroker(mesh().endpoints, mesh().broker(0));
    await client.subscribeAsync('mesh/v1/home/#');
    client.on('message', (topic, payload) => {
      if (!topic.endsWith('/health')) traffic += `${topic} ${payload}\n`;
      if (!topic.endsWith('/cmd')) return;
      const { id, params } = JSON.parse(String(payload));
      void send(topic.split('/')[3]!, 'reply', { id, result: { ...params } }).catch(() => {});
    });
    ({ csrfToken } = JSON.parse(await run('GET /api/session')));
    shared.board = JSON.parse(await run('POST /boards {"name":"All"}')).id;
    const at = (name: string): string => join(mesh().dataDir, name);
    if (CAN_FLASH) await makePiImage(at('pi.img'), BOOT_FILES['cloud-init']);
    await Promise.all([writeFile(at('card.img'), ''), writeFile(at('arm64'), NODE)]);
    shared.card = `${at('pi.img')} ${at('card.img')} --node-binary ${at('arm64')} --cache ${at('downloads')} --broker mqtt://127.0.0.1 --dry-run --json`;
    shared.file = at('history.csv');
    await writeFile(shared.file, `time,imported\n${new Date(Date.now() - 60_000).toISOString()},1\n`);
    await run('POST /alerts/rules {"name":"high","when":"level > 7000"}');
    const { url, username, password } = JSON.parse(await run('POST /devices/home/zb {"kind":"zigbee2mqtt"}'));
    hub = await connectAsync(url, { username, password, reconnectPeriod: 0 });
    for (const sensor of SENSORS) {
      if (!sensor.own.startsWith('zb')) await run(`POST /devices/home/${sensor.own} {}`);
      if (!sensor.own.includes('.')) await send(sensor.own, 'availability', 'online', true);
      await report(sensor);
      await soon(async () => expect(await run(`GET /devices/home/${sensor.own}`)).toContain('"level"'));
      if (sensor.level > 0) await alerted(sensor.own, sensor.level);
    }
    await run('POST /devices/home/sum/metrics/add {"metric":"total","formula":"level@spare + 1"}');
    await move('sum virtual');
    for (const step of [0, 1, 2]) {
      await Promise.all(Object.values(CHANGES).map(([moves]) => moves[step] && move(moves[step])));
      await moved();
    }
    await report({ own: 'spare', level: 1 });
    for (const subject of SUBJECTS) {
      await Promise.all([report(subject), send(subject.own, 'state', '{')]);
      await alerted(subject.name, subject.level);
    }
  });

  afterAll(async () => {
    await Promise.all([client?.endAsync(true), hub?.endAsync(true)]);
  });

  it('imports under a former name into the present device, with its kind', async () => {
    const pairs = Object.entries({ first: 'third', second: 'third', away: 'back', aside: 'right', broken: 'heir' });
    await Promise.all(
      pairs.map(async ([former, name]) => {
        const output = await run(
          `store import ${shared.file} --device ${former} --rename imported=${former} --kind amount`,
        );
        expect(output).toContain(`stored under ${name}`);
        expect(await run(`POST /data/export {"device":["${former}"]}`)).toContain('No stored device');
        expect(await run(`GET /device-metrics?device=${name}`)).toMatch(new RegExp(`"${former}"[^}]*"amount"`));
      }),
    );
  });

  it('reaches a device by its original name, with a warning', async () => {
    expect(await run('fleet set pi/speed 700')).toContain('pi is now named pump-2');
    expect(await run('shadow get pump-2')).toContain('700');
    await run('device set pi --location Well');
    expect(await run('device show pump-2')).toContain('Well');
    await run('POST /devices/home/pi/label {"location":""}');
    expect(await run('input add extra --device pi --sample {"a":1} --dry-run')).toContain('stored under pump-2');
    expect(await run('device remove pi --yes')).toContain('ACCOUNT_NOT_FOUND');
  });

  it.runIf(CAN_FLASH)("flashes no second device under a renamed one's name", async () => {
    expect(await run(`flash ${shared.card} --name left`)).toMatch(/ACCOUNT_EXISTS.*--name left --reprovision/s);
  });

  it('imports under a former name that a new device has taken', async () => {
    await run('POST /devices/home/aside {}');
    await soon(async () => expect(await run('GET /devices/home/aside/name')).toContain('"warning":""'));
    expect(await run(`store import ${shared.file} --device aside`)).not.toContain('stored under');
  });

  it("publishes a virtual device's results under its own name", async () => {
    await soon(() => expect(traffic).toContain('/sum/state {"total":2}'));
  });

  it('keeps the earlier holder of a reused name apart', async () => {
    expect(await run('GET /devices/home/oven-replaced/name')).toContain('"ownName":"worn"');
  });

  it("does not take a node's name for a device's", async () => {
    const rule = JSON.stringify({ name: 'down', when: 'node down', device: mesh().endpoints.gateways[0]!.id });
    expect(await run(`POST /alerts/rules ${rule}`)).toMatch(/"warnings":\[\]}$/);
  });

  for (const use of USES)
    it.runIf(CAN_FLASH || !use.run.startsWith('flash'))(use.run, async () => {
      const isTried = ({ name }: { name: string }) => IS_FULL || MAIN_USES.test(use.run) || MAIN_NAMES.includes(name);
      const subjects = SUBJECTS.filter(isTried).filter(({ own }) => !(use.isNative && own.includes('.')));
      const { unknown } = use;
      traffic = '';
      const due = [
        ...subjects.map((subject) => () => attempt(use, subject)),
        ...(unknown === false
          ? []
          : STRANGERS.filter(isTried).map((each) => () => attempt(use, each, unknown ?? each.advice))),
      ];
      const isLimited = /data\/import|polling\/preview/.test(use.run);
      const atOnce = isLimited ? 1 : use.run.includes('trace') ? TRACES_MAX : due.length;
      while (due.length > 0) await Promise.all(due.splice(0, atOnce).map((each) => each()));
    });
}
