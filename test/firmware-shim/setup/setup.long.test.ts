import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { BOOT_CONFIG, sitePi } from './site-pi.ts';

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node.destroy());

async function startPi(name: string, config?: object) {
  const pi = await sitePi(node, name, config);
  onTestFinished(pi.destroy);
  return pi;
}
const stateOf = (name: string) => node.json(`device set ${name} --inputs`);
const namesOf = async (name: string) => (await stateOf(name)).items.map((item) => item.name);
const shadowOf = async (name: string) => (await node.json(`shadow get ${name}`)).state;
const desire = (name: string, setup: unknown) =>
  node
    .cli(`shadow set ${name} setup`, JSON.stringify(setup))
    .catch((error) => expect(error.message).toMatch(/with 1: .*refused setup/s));
const refusal = (name: string, reason: RegExp) =>
  eventually(async () => expect((await shadowOf(name)).reported.refused[0].reason).toMatch(reason), 15_000);
const offline = (name: string) =>
  eventually(async () => expect(await node.cli(`device show ${name}`)).toMatch(/offline/i));

describe("a change of a Pi's sensors and inputs", () => {
  it("adds to the owner's inputs, hides secrets, and outlasts a restart and a rename", async () => {
    const pi = await startPi('shed', { commands: { own: { run: 'echo own=1 # hunter2', intervalMs: 5_000 } } });
    const pid = pi.pid();
    const text = await node.cli(
      'device set shed --sensors dht22@17,spi --every 1s --command',
      'tank=echo level=42 # hunter2',
    );
    expect(text).toMatch(/^Change 1 is applied.*tank +command +echo … every 1 s.*needs a reboot/s);
    expect(pi.read(BOOT_CONFIG)).toMatch(/^arm_64bit=1\n.*^dtoverlay=dht11,gpiopin=17\ndtparam=spi=on$/ms);
    await eventually(async () => expect(await node.cli('device show shed')).toMatch(/level +42/));
    expect(pi.pid()).toBe(pid);
    expect(JSON.stringify(await shadowOf('shed')) + (await node.cli('audit list --json'))).not.toContain('hunter2');
    await eventually(async () => expect((await shadowOf('shed')).delta).toBeUndefined());

    await node.cli('device rename shed barn');
    expect(await node.cli('device set barn --remove own,spi --reboot')).toContain('It is rebooting');
    await eventually(() => expect(existsSync(join(pi.root, 'run/lattice/reboot'))).toBe(true));
    await pi.stop();
    await node.cli('device rename barn shed');
    pi.write('proc/sys/kernel/random/boot_id', 'second');
    await pi.start();
    await eventually(async () => expect((await stateOf('shed')).needsReboot).toBe(false));
    expect(await namesOf('shed')).toEqual(['i2c', 'dht22@17', 'tank']);
    const shown = await node.cli('device show shed');
    expect(shown).toMatch(/^own +unavailable/m);
    expect(shown).toMatch(/^own_status +unavailable/m);
    expect(shown).toMatch(/^level +42/m);
  });

  it("follows a profile, which leaves the Pi's own sensors alone", async () => {
    await node.cli('profile set hive --device hive-* --sensors bme280,dht22@17');
    const pi = await startPi('hive-1');
    const has = (...names: string[]) =>
      eventually(async () => {
        const { items, changes } = await stateOf('hive-1');
        expect([items.map((item) => item.name).sort(), changes.at(-1)?.state]).toEqual([names, 'applied']);
      }, 20_000);
    await has('bme280', 'dht22@17', 'i2c');
    expect(pi.read(BOOT_CONFIG)).toContain('dtoverlay=dht11,gpiopin=17');
    await node.cli('device set hive-1 --sensors ds18b20');
    expect(await node.cli('device show hive-1')).toMatch(
      /sensor bme280 +on +profile hive\n.*sensor ds18b20 +on +the device/s,
    );
    await node.cli('profile remove hive');
    await has('ds18b20', 'i2c');
  });

  it('is refused if it is unsigned, altered, replayed, for another Pi, or signed with another key', async () => {
    const [pi] = await Promise.all([startPi('one'), startPi('two')]);
    await node.cli('device set one --command', `a=touch ${pi.root}/ran`);
    const [first] = (await shadowOf('one')).desired.setup;
    await node.cli('device set one --remove a');
    rmSync(`${pi.root}/ran`);
    await desire('one', { commands: { a: { run: `touch ${pi.root}/ran` } } });
    await refusal('one', /is not signed\./);
    await desire('one', [first]);
    await refusal('one', /not newer than change 2/);
    await desire('one', [{ ...first, version: 3 }]);
    await refusal('one', /not signed for/);
    await desire('two', [first]);
    await refusal('two', /for another Pi/);
    const key = join(pi.root, 'own.pem');
    const { publicKey } = await node.json(`artifact key ${key}`);
    await expect(node.cli(`device set one --key ${key} --command b=true`)).rejects.toThrow(/with 1: .*refused.*key/);
    expect([await namesOf('one'), await namesOf('two'), existsSync(`${pi.root}/ran`)]).toEqual([[], [], false]);

    await pi.stop();
    await pi.start({ updates: { keys: [publicKey], stayMs: 300 } });
    await eventually(async () => expect(await namesOf('one')).toEqual(['b']));
    expect(await node.cli(`device set one --key ${key} --remove b`)).toContain('is applied');
  });

  it('is rolled back if it kills the shim; an offline Pi takes the queued ones in order', async () => {
    const pi = await startPi('loft');
    const [exited, changed] = [
      pi.exited(),
      node.cli('device set loft --sensors ds18b20 --command', 'bad=kill -9 $PPID'),
    ];
    const failed = expect(changed).rejects.toThrow(/with 1: .*rolled back.*crash or a power cut/);
    await exited;
    await pi.start();
    await failed;
    expect([await namesOf('loft'), pi.read(BOOT_CONFIG)]).toEqual([[], 'arm_64bit=1\n']);

    await pi.stop();
    await offline('loft');
    await node.cli('device set loft --command cancelled=true');
    await node.cli('shadow set loft setup null');
    for (const options of ['--remove nothing', '--command a=true', '--modbus m=tcp://127.0.0.1:1/1 --map sdm120'])
      expect(await node.cli(`device set loft ${options}`)).toContain('the Pi is offline, and takes it');
    await pi.start();
    await eventually(async () =>
      expect((await stateOf('loft')).changes.at(-1)).toEqual({ version: 4, state: 'applied' }),
    );
    expect(await namesOf('loft')).toEqual(['a', 'm']);
    expect(await node.cli('device set loft --inputs')).toMatch(
      /^Change 2 was refused.*nothing named nothing.*4 is applied/s,
    );
  });

  it('leaves an output on, and turns it off if it removes it', async () => {
    const pi = await startPi('coop', { gpio: { outputs: { heater: 18, lamp: 23 } } });
    for (const output of ['heater', 'lamp'])
      await node.cli('device call coop gpio', JSON.stringify({ output, value: true }));
    await node.cli('device set coop --remove lamp');
    expect(await pi.gpio.log()).toEqual(['18=1', '23=1', '23 released', '23=0', '23 released']);
    await node.cli('device call coop gpio', JSON.stringify({ output: 'heater', value: false }));
    await pi.stop();
    expect((await pi.gpio.log()).slice(5)).toEqual(['18 released', '18=0', '18 released']);
  });

  it('is run by --once, outlasts a damaged file, and is reported as lost after a new image', async () => {
    const pi = await startPi('well');
    await node.cli('device set well --command', 'tank=echo level=42');
    await pi.stop();
    pi.write('data/setup.json', '\0'.repeat(100));
    expect(JSON.parse((await pi.once()).stdout)).toMatchObject({ level: 42 });
    await pi.start();
    expect(JSON.parse(pi.read('data/setup.json')).overrides).toHaveLength(1);
    await pi.stop();
    rmSync(join(pi.root, 'data'), { recursive: true });
    await pi.start();
    await eventually(async () => expect(await node.cli('device set well --inputs')).toMatch(/reinstalled.*again/));
    expect(await node.cli('device set well --command a=true')).toMatch(/^Change 1 is applied\.\n\n/);
  });

  it('does not turn a Pi that has yet to connect into a polled device', async () => {
    await node.json('device add new --kind pi');
    const changed = node.cli('device set new --modbus tcp://127.0.0.1:1/1 --map sdm120');
    await expect(changed).rejects.toThrow('new has not connected yet');
  });

  it('says what a Pi cannot take', async () => {
    const [old] = await Promise.all([startPi('old'), startPi('fixed', { updates: undefined })]);
    rmSync(join(old.root, 'etc'), { recursive: true });
    await expect(node.cli('device set old --sensors bme280')).rejects.toThrow('`lattice device add old --kind pi`');
    await expect(node.cli('device set old --serial /dev/serial0')).rejects.toThrow('raspi-config');
    await expect(node.cli('device set old --every 5s')).rejects.toThrow('--every needs --command');
    await eventually(() => expect(node.cli('device set fixed --command true')).rejects.toThrow('no `updates`'));
    await desire('fixed', []);
    await refusal('fixed', /Unknown setting/);
    await node.cli('device add plug');
    await expect(node.cli('device set plug --sensors bme280')).rejects.toThrow('plug is not a Pi');
  });
});
