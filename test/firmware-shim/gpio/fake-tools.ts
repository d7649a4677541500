import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * Fake libgpiod tools that use files instead of GPIO lines. Like the real ones, they reject options of the other version. Version
 * 1 was compared with gpioset, gpioget and gpiomon 1.6.3, and version 2 with its manual pages.
 */
export class FakeGpioTools {
  readonly folder: string;

  private constructor(folder: string) {
    this.folder = `${folder}/`;
  }

  /** Only the lines of the chip `header` work. */
  static async create(
    folder: string,
    version: 1 | 2,
    header = 'gpiochip0',
    label = 'pinctrl-bcm2711',
  ): Promise<FakeGpioTools> {
    await mkdir(folder, { recursive: true });
    const chips = `gpiochip10 [gpio-brcmstb@107d508500] (32 lines)\n${header} [${label}] (54 lines)`;
    await writeFile(join(folder, 'gpiodetect'), `#!/bin/sh\necho '${chips}'\n`, { mode: 0o755 });
    for (const name of ['gpioget', 'gpioset', 'gpiomon']) {
      const path = join(folder, name);
      await writeFile(
        path,
        script(name, version).replaceAll('--chip=*', `--chip=${header}`).replace('gpiochip0', header),
      );
      await chmod(path, 0o755);
    }
    return new FakeGpioTools(folder);
  }

  /** The output changes in order, such as `18=1` and `18 released`. */
  async log(): Promise<string[]> {
    const text = await readFile(join(this.folder, 'log'), 'utf8').catch(() => '');
    return text.split('\n').filter((line) => line !== '');
  }
}

function script(name: string, version: 1 | 2): string {
  const known = {
    gpioset:
      version === 1 ? '--mode=wait|--active-low|--bias=pull-up' : '--banner|--chip=*|--active-low|--bias=pull-up',
    gpioget: version === 1 ? '--active-low|--bias=pull-up' : '--numeric|--chip=*|--active-low|--bias=pull-up',
    gpiomon:
      version === 1
        ? '--line-buffered|--format=%e|--active-low|--bias=pull-up'
        : '--format=%e|--chip=*|--active-low|--bias=pull-up',
  }[name];
  const act = {
    gpioset: `
trap 'echo "\${line%=*} released" >>"$here/log"; exit 0' TERM
echo "$line" >>"$here/log"
${version === 1 ? '' : `echo "Setting line '\${line%=*}'..."`}
while :; do sleep 0.05; done`,
    gpioget: `cat "$here/line$line"`,
    // Prints the edges that the test writes to the pipe.
    gpiomon: `exec cat "$here/edges$line"`,
  }[name];
  return `#!/bin/sh
here=$(dirname "$0")
if [ "$1" = --version ]; then echo "${name} (libgpiod) v${version === 1 ? '1.6.3' : '2.2.1'}"; exit; fi
while :; do
  case $1 in
    ${known}) shift ;;
    -*) echo "${name}: unrecognized option '$1'" >&2; exit 1 ;;
    *) break ;;
  esac
done
${version === 1 ? '[ "$1" = gpiochip0 ] || { echo "no chip $1" >&2; exit 1; }; shift' : ''}
line=$1
${act}
`;
}
