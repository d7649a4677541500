import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { acknowledgeDamage, damageProblems } from '../../../core/files/index.ts';
import { eventually } from '../../support/eventually.ts';
import { connect, credentials, type TestBroker } from '../support/harness.ts';
import { Site } from './site.ts';

/** Waits until a broker's journal has the text. */
function journalled({ dataDir }: TestBroker, text: string): Promise<void> {
  const folder = join(dataDir, 'journal');
  const files = (): string[] => readdirSync(folder).filter((name) => name.endsWith('.log'));
  return eventually(() => expect(files().some((name) => readFileSync(join(folder, name)).includes(text))).toBe(true));
}

describe('with local acknowledgements, a lost session', () => {
  it.each([
    ['removed', 'b'],
    ['wiped', 'a'],
  ])('is reported once when its broker is %s', async (fate, reporter) => {
    const site = await Site.start(['a', 'b', 'c']);
    await connect(site.at('a').port, { ...credentials('gateway', 'gateway-1'), clientId: 'gateway-1', clean: false });
    await connect(site.at('a').port, { clientId: 'passing' });
    await connect(site.at('a').port, { clientId: 'logger', clean: false });
    await journalled(site.at('b'), 'logger"]');
    await site.kill();
    if (fate === 'removed') await site.remove();
    else await site.revive({ isWiped: true });
    const { dataDir, codes } = site.at(reporter);
    const reason = expect.stringMatching(/^Persistent .* data of a: "logger" of olga\. Their .* gap ack damage$/);
    await eventually(() => expect(damageProblems(dataDir)).toEqual([{ code: 'SESSIONS_LOST', reason }]));
    expect(codes()).toContain('SESSIONS_LOST');
    expect(damageProblems(site.at('c').dataDir)).toEqual([]);
    acknowledgeDamage(dataDir);
    expect(damageProblems(dataDir)).toEqual([]);
  });
});
