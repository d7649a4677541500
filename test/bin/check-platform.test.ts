import { describe, expect, it } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { ROOT, run } from '../support/mesh.ts';

const { postprepare, prepack, start, test } = packageJson.scripts;

describe.each([postprepare, prepack, start, test, 'node bin/lattice.js --version'])('%s', (script) => {
  async function refusal(pretend: string): Promise<string> {
    const env = { ...process.env, NODE_OPTIONS: `--import=data:text/javascript,Object.defineProperty(${pretend})` };
    // Like cmd.exe, this shell has no `exec`.
    const { code, stdout, stderr } = await run('bash', ['-c', `enable -n exec; ${script}`], undefined, {
      cwd: ROOT,
      env,
    });
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' });
    return stderr;
  }

  it('asks for WSL on Windows', async () => {
    expect(await refusal("process,'platform',{value:'win32'}")).toMatch(/^Lattice needs WSL on Windows/);
  });

  it('asks for the Node.js of package.json, in one line', async () => {
    const major = Number(packageJson.engines.node.replace('>=', ''));
    expect(await refusal(`process.versions,'node',{value:'${major - 1}.9.0'}`)).toMatch(
      new RegExp(`^Lattice needs Node.js ${major} or newer, and this is ${major - 1}.9.0. .*\n$`),
    );
  });
});
