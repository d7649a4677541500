import { X509Certificate } from 'node:crypto';
import { resolve } from 'node:path';
import { io } from '../../core/base/command/io.ts';
import { EXIT, LatticeError } from '../../core/base/errors/index.ts';
import { dataOption, jsonOption } from '../arguments/common-options.ts';
import type { Command } from '../arguments/lattice-command.ts';

export function addCaCommands(program: Command): void {
  program
    .command('ca')
    .description("the site's certificate authority")
    .command('export')
    .description('print the root certificate as PEM, for TLS clients')
    .addOption(dataOption())
    .addOption(jsonOption())
    .details(`
Examples:
  $ lattice ca export > ca.pem
  $ mosquitto_sub -h 192.168.1.10 -p 8883 --cafile ca.pem -u reader -P PASSWORD -t '#'
  $ curl --cacert ca.pem https://192.168.1.10:8086/ping`)
    .run(exportCa);
}

async function exportCa({ data, json }: { data: string; json: boolean }): Promise<number> {
  const { ca } = (await import('../../core/site/local-mesh/index.ts')).loadEndpoints(resolve(data));
  if (ca === undefined) {
    throw new LatticeError('USAGE', 'This site has no CA. It creates one at its next start.');
  }
  const root = new X509Certificate(ca);
  io().stdout.write(
    json ? `${JSON.stringify({ ca: String(root), fingerprint: root.fingerprint256 })}\n` : String(root),
  );
  return EXIT.ok;
}
