import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Capture } from '../support/capture.ts';
import { ENTRY, ROOT } from '../support/mesh.ts';
import type { NamespaceProcess } from '../support/namespaces.ts';
import { shortLivedNode } from '../support/startup-snapshot.ts';
import { describeOnLan, soon, TEST_TIMEOUT_MS } from './lan.ts';
import { Machine } from './machine.ts';

const SLOW = { timeout: TEST_TIMEOUT_MS };
const HOST = '192.168.78.1';
const CONSOLE = `${HOST}:8080`;
type Login = { username: string; password: string };

describeOnLan('people on another machine', () => {
  let node: Machine;
  let laptop: Machine;
  let banner: string;
  let plug: NamespaceProcess | undefined;
  let operator: Login & { console: string; reader: Login };
  const json = async (machine: Machine, command: string) =>
    JSON.parse(await machine.shell(`lattice ${command} --json`));
  const curl = (args: string) => laptop.shell(`curl -sSg -m30 --noproxy '*' --cacert ca.pem ${args}`);
  const status = (args: string) =>
    curl(`-o /dev/null -w '%{http_code} %{redirect_url}' ${args}`).then((text) => text.trim());
  const as = ({ username, password }: Login): string => `-u '${username}:${password}'`;
  const formsOf = ({ username, password }: Login): string[] => [password, btoa(`${username}:${password}`)];
  const cookies = (jar: string): string[] => readFileSync(join(laptop.home, jar), 'utf8').match(/eyJ\S+/g) ?? [];
  const script = (code: string): Promise<string> => {
    const imports = `import mqtt from '${import.meta.resolve('mqtt')}'; import * as lattice from '${join(ROOT, 'library/index.ts')}';`;
    writeFileSync(join(laptop.home, 'script.mjs'), `${imports}\n${code}\nprocess.exit();`);
    return laptop.shell(`'${process.execPath}' script.mjs`);
  };

  /** Runs `work`, and fails if the network saw one of the secrets that it returns. */
  async function expectHidden(work: () => Promise<string[]>): Promise<void> {
    const capture = await Capture.start(node.namespace, 'lan0', 'tcp');
    const secrets = [...(await work()), ...formsOf(operator)];
    // A reader's plain request shows that the capture finds a password. It also shows that tcpdump has caught up.
    await soon(async () => {
      await status(`${as(operator.reader)} http://${HOST}:8181/devices`);
      expect(capture.packets).toContain(formsOf(operator.reader)[1]);
    });
    const packets = await capture.stop();
    expect(secrets.filter((secret) => packets.includes(secret))).toEqual([]);
  }

  beforeAll(async () => {
    [node, laptop] = [new Machine(1), new Machine(2)];
    await node.namespace.link('lan0', [`${HOST}/24`], laptop.namespace, [`${laptop.address}/24`]);
    banner = await node.serve('--listen', '0.0.0.0');
    operator = await json(node, 'credentials');
    writeFileSync(join(laptop.home, 'ca.pem'), node.endpoints.ca ?? '');
  }, TEST_TIMEOUT_MS);
  afterAll(() => Promise.all([node?.destroy(), laptop?.destroy()]));

  it('get an https:// address, and the fingerprint that their browser shows', SLOW, async () => {
    expect(banner).toMatch(new RegExp(`Console +https://${CONSOLE}/\\n.*browser warns`, 's'));
    const served = new X509Certificate(await curl(`-o /dev/null -w '%{certs}' https://${CONSOLE}/health`));
    expect(banner).toContain(served.fingerprint256);
    expect(banner).toContain(new X509Certificate(node.endpoints.ca ?? '').fingerprint256);
  });

  it('send no password, cookie or link in the clear, even if they type http://', SLOW, () =>
    expectHidden(async () => {
      expect(await curl(`-L -c link.jar '${operator.console}'`)).toContain('/app.js');
      await laptop.shell(`lattice login http://${HOST} --unencrypted --password '${operator.password}'`);
      // A context that was saved with http:// uses TLS too.
      await laptop.shell(
        `sed -i 's/https:/http:/; /usesTls/s/true/false/' .config/lattice/contexts/*/*.json .config/lattice/contexts/*/login-url`,
      );
      await laptop.shell(`lattice pub hello 1 --data .config/lattice/contexts/* --broker mqtt://${HOST}`);
      const { url } = await json(laptop, 'user invite cook --role staff');
      expect(url).toMatch(`https://${CONSOLE}/invite?`);
      expect(await status(`'${url}'`)).toBe('200');
      const ada = await json(laptop, 'user add ada --role operator');
      const { username, password } = operator;
      const plain = { url: `mqtt://${HOST}`, apiUrl: `http://${HOST}:8181`, username, password };
      const printed = await script(`
          console.log((await lattice.subscribe(${JSON.stringify(ada)})).isOnline);
          for (const call of [lattice.subscribe, lattice.history])
            await call(${JSON.stringify(plain)}).catch(({ code }) => console.log(code));`);
      expect(printed).toBe('true\nCERTIFICATE_INVALID\nCERTIFICATE_INVALID\n');
      expect(cookies('link.jar')).toHaveLength(1);
      return [operator.console, url].map((link) => link.split('=')[1]).concat(cookies('link.jar'), formsOf(ada));
    }),
  );

  it('follow the tutorial, and leave no secret in a capture [full]', SLOW, () =>
    expectHidden(async () => {
      const blocks = readFileSync(join(ROOT, 'docs/tutorial.md'), 'utf8').matchAll(
        /```sh\n(.*?)\n```\n\n(?:You should see `(.*?)`)?/gs,
      );
      await laptop.shell(`lattice login ${HOST} --password '${operator.password}'`);
      await curl(`-L -c tutorial.jar -d username=operator -d 'password=${operator.password}' https://${CONSOLE}/login`);
      // The first two blocks set up the shell, and start the node.
      for (const [, block = '', promised = ''] of [...blocks].slice(2)) {
        const lines = block.split(/\n(?! |done)/);
        const last = lines.pop() ?? '';
        for (const line of lines) await laptop.shell(line);
        if (last.includes('| while')) {
          const lattice = `lattice() { '${[...shortLivedNode(), ENTRY].join("' '")}' "$@"; }`;
          // Its own process namespace ends the whole pipeline with it.
          const shell = ['unshare', '--pid', '--fork', '--kill-child', 'sh', '-c', `${lattice}; ${last}`];
          plug = laptop.namespace.start('env', `XDG_CONFIG_HOME=${laptop.home}/.config`, ...shell);
        } else await soon(async () => expect(await laptop.shell(last)).toContain(promised));
      }
      await plug?.printed('Fan O');
      return cookies('tutorial.jar');
    }).finally(() => plug?.stop('SIGKILL')),
  );

  it('are sent to TLS by the console, which ends a session whose cookie it sees in the clear', SLOW, async () => {
    expect(await status(`http://${CONSOLE}/alerts/thaw?a=1`)).toBe(`307 https://${CONSOLE}/alerts/thaw?a=1`);
    expect(await status(`-H 'Host: localhost:18080' http://${CONSOLE}/login`)).toBe(
      '307 https://localhost:18080/login',
    );
    expect(await status(`-d username=operator -d password=x http://${CONSOLE}/login`)).toBe('403');
    expect(await curl(`-H 'X-Forwarded-For: 10.0.0.1' http://${CONSOLE}/`)).toContain(
      `--trusted-proxy ${laptop.address}`,
    );
    const local = await node.shell(`curl -si --noproxy '*' '${node.endpoints.console}'`);
    const cookie = `-H 'Cookie: ${/lattice_[^;]+/.exec(local)?.[0]}'`;
    expect(await status(`${cookie} https://${CONSOLE}/api/session`)).toBe('200');
    expect(await status(`${cookie} http://${CONSOLE}/`)).toMatch(/^307/);
    expect(await status(`${cookie} https://${CONSOLE}/api/session`)).toBe('401');
  });

  it(
    "get https:// links from a public URL of the console's own port, and keep a wall tablet's http:// link",
    SLOW,
    async () => {
      const api = (args: string) => curl(`-f ${as(operator)} ${args.replace('API', `https://${HOST}:8181`)}`);
      await node.shell(`lattice site set --public-url http://${CONSOLE}`);
      expect((await json(node, 'user invite maid')).url).toMatch(`https://${CONSOLE}/invite?`);
      await soon(async () =>
        expect(await curl(`https://${CONSOLE}/login`)).toContain(`data-public-url="https://${CONSOLE}"`),
      );
      const { id } = JSON.parse(await api(`--json '{"name":"Wall"}' API/boards`));
      const { secret } = JSON.parse(await api(`--json '{"name":"hall"}' API/boards/${id}/links`));
      expect(await status(`http://${CONSOLE}/wall`)).toBe('200');
      await soon(async () =>
        expect(await status(`-H 'x-board-link: ${secret}' http://${CONSOLE}/api/wall`)).toBe('200'),
      );
    },
  );

  it('are refused on every plain port if they can change the site, unless a trusted proxy connects', SLOW, async () => {
    const staff = await json(node, 'user add grower --role staff');
    const outcomes = async (login: Login, s = ''): Promise<string[]> => {
      const paths = ['8080/api/session', '8181/devices', '8086/query?q=SHOW+DATABASES'];
      const http = await Promise.all(paths.map((path) => status(`${as(login)} 'http${s}://${HOST}:${path}'`)));
      const options = JSON.stringify({ ...login, ca: node.endpoints.ca, reconnectPeriod: 0 }, [
        'username',
        'password',
        'ca',
        'reconnectPeriod',
      ]);
      const mqtt = await script(`for (const url of ['mqtt${s}://${HOST}:1883', 'ws${s}://${HOST}:9001'])
          await mqtt.connectAsync(url, ${options}).then(() => console.log(0), ({ code }) => console.log(code));`);
      return [...http, ...mqtt.trim().split('\n')];
    };
    const write = () => status(`${as(operator)} --data-binary 'other v=1' 'http://${HOST}:8086/write?db=lattice'`);
    const [accepted, refused] = [
      ['200', '200', '200', '0', '0'],
      ['403', '403', '403', '5', '5'],
    ];
    expect(await outcomes(operator)).toEqual(refused);
    expect(await outcomes(staff)).toEqual(refused);
    expect(await write()).toBe('403');
    expect(await outcomes(operator, 's')).toEqual(accepted);
    expect(await outcomes(operator.reader)).toEqual(accepted);
    const { password, topic } = await json(node, 'device add porch');
    await laptop.shell(`mosquitto_pub -h ${HOST} -u porch -P '${password}' -q 1 -t ${topic} -m '{"t":1}'`);
    await node.shell(`curl -fsS --noproxy '*' ${as(operator)} http://${HOST}:8181/devices`);

    await node.shell(`lattice site set --trusted-proxy ${laptop.address}`);
    await soon(async () => expect(await write()).toBe('204'));
    await soon(async () => expect(await outcomes(operator)).toEqual(accepted));
    expect(await status(`http://${CONSOLE}/login`)).toBe('200');
  });
}, ['tcpdump']);
