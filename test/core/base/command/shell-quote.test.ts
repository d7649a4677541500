import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { banner } from '../../../../cli/views/banner.ts';
import { shellQuote } from '../../../../core/base/command/shell-quote.ts';
import type { Endpoints } from '../../../../core/site/local-mesh/index.ts';
import { flashCommand } from '../../../../dashboards/console/model/flash-command.ts';
import { snippetsOf } from '../../../../dashboards/console/web/pages/connect/snippets.ts';
import { sheetOf } from '../../../../gateway/jobs/backups/recovery.ts';
import { describeWithPeers } from '../../../support/peers.ts';

const SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
const AWKWARD = [
  '=Home',
  '=',
  '==',
  'a:=b',
  '',
  "Ada's",
  '~',
  '#1',
  'a b',
  '$HOME',
  '*',
  '[::1]',
  '{a,b}',
  '!!',
  '^a',
  'a\\',
];
const PASSWORD = "=it's $HOME *";

for (const shell of ['sh', 'bash', 'zsh'])
  describeWithPeers(`a line pasted into ${shell}`, shell === 'zsh' ? ['zsh'] : [], () => {
    /** The words that the shell makes of the line, which it only prints. */
    const wordsOf = (line: string): string[] =>
      execFileSync(shell, ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
        .split('\0')
        .slice(0, -1);

    it('keeps every quoted word', async () => {
      const unit = fc.constantFrom(...'ab1 =:,@+%^~#*?[]{}()<>|&;$`\'"\\!\n\té-./');
      const words = [
        ...AWKWARD,
        ...(await fc.sample(fc.string({ unit, maxLength: 4 }), { numRuns: 2_000, seed: SEED })),
      ];
      expect(wordsOf(words.map(shellQuote).join(' ')), `seed ${SEED}`).toEqual(words);
    });

    it("keeps the Wi-Fi name in the console's flash line", () => {
      const line = flashCommand({ name: 'pi', sensors: undefined, network: 'wifi', ssid: '=Home', country: 'de' });
      expect(wordsOf(line as string)).toContain('=Home');
    });

    it('keeps a chosen password in the lines that subscribe', () => {
      const login = { username: 'operator', password: PASSWORD };
      expect(wordsOf(snippetsOf('mqtt://[::1]:1883', '#', login).mosquitto_sub)).toContain(PASSWORD);
      const parts = {
        brokers: [{ host: '::1', port: 1883 }],
        gateways: [],
        stores: [],
        store: { url: 'http://[::1]:8086' },
      };
      const text = banner(
        {
          ...login,
          ...parts,
          site: 'home',
          dataDir: '/data',
          console: 'http://[::1]:8080',
        } as unknown as Endpoints,
        { hasSecrets: true },
      );
      expect(wordsOf(/mosquitto_sub .*/.exec(text)?.[0] as string)).toContain(PASSWORD);
    });

    it("keeps the backups' address on the recovery sheet", () => {
      const sheet = sheetOf(
        'home',
        { type: 'sftp', port: 22, password: 'secret', host: 'nas', user: 'ada', path: "/Ada's backups" },
        'key',
      );
      expect(wordsOf(/lattice restore .*/.exec(sheet.steps.join('\n'))?.[0] as string)).toEqual([
        'lattice',
        'restore',
        sheet.address,
      ]);
    });
  });
