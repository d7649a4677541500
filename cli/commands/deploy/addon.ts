import { readFileSync } from 'node:fs';

/** ELF's `e_machine` (https://refspecs.linuxfoundation.org/elf/gabi4+/ch4.eheader.html), as `process.arch` names it. */
const ELF: Record<number, string> = {
  3: 'ia32',
  21: 'ppc64',
  22: 's390x',
  40: 'arm',
  62: 'x64',
  183: 'arm64',
  243: 'riscv64',
};
/** The low byte of Mach-O's `cputype`. */
const MACH_O: Record<number, string> = { 7: 'x64', 12: 'arm64' };
/** Systems whose ELF headers look like those of GNU/Linux, so only the path of a prebuild shows them. */
const LOOKALIKE = /\b(android|musl|linuxmusl|freebsd|openbsd|openharmony)\b/;

/** The platform of a `.node` file, such as `linux arm64`. `label` is its path from its package's name on. */
export function platformOf(file: string, label: string): string {
  const head = Buffer.concat([readFileSync(file)], 20);
  const magic = head.toString('hex', 0, 4);
  if (magic === '7f454c46') {
    const machine = head[5] === 2 ? head.readUInt16BE(18) : head.readUInt16LE(18);
    return `${LOOKALIKE.exec(label)?.[1] ?? 'linux'} ${ELF[machine] ?? `machine ${machine}`}`;
  }
  if (magic === 'cffaedfe') return `darwin ${MACH_O[head[4] as number]}`;
  if (magic === 'cafebabe') return 'darwin';
  return magic.startsWith('4d5a') ? 'win32' : 'an unknown platform';
}

/** Whether a platform suits a device's. A Mac's universal binary has no single architecture. */
export const suits = (platform: string, target: string): boolean => `${target} `.startsWith(`${platform} `);
