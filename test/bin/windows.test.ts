import { expect, it } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { ROOT, run } from '../support/mesh.ts';

const PRETEND = "Object.defineProperty(process,'platform',{value:'win32'})";
const { prepare, start, test } = packageJson.scripts;

it.each([prepare, start, test, 'node bin/lattice.js --version', 'node bin/run.js'])(
  'asks for WSL on Windows: %s',
  async (script) => {
    const env = { ...process.env, NODE_OPTIONS: `--import=data:text/javascript,${PRETEND}` };
    // Like cmd.exe, this shell has no `exec`.
    const { code, stdout, stderr } = await run('bash', ['-c', `enable -n exec; ${script}`], undefined, {
      cwd: ROOT,
      env,
    });
    expect(stderr).toMatch(/^Lattice needs WSL on Windows/);
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' });
  },
);
