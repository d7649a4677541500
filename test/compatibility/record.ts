import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { recordData } from './record-data.ts';
import { fixturePath } from './releases.ts';

const [folder] = process.argv.slice(2);
if (folder === undefined || folder.startsWith('-')) {
  console.error(
    'Usage: node test/compatibility/record.ts CHECKOUT\nCHECKOUT is a git checkout of a release, after npm ci.',
  );
  process.exit(2);
}
const checkout = resolve(folder);
const release = execFileSync('git', ['-C', checkout, 'rev-parse', '--short=7', 'HEAD'], { encoding: 'utf8' }).trim();
const archive = fixturePath(release, 'data.tar.gz');
mkdirSync(dirname(archive), { recursive: true });
await recordData(checkout, archive);
console.log(`Recorded ${archive}`);
