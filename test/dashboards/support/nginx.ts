import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ownCertificate } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import { PEER_PATH } from '../../support/peers.ts';

/** Debian's nginx with TLS on a loopback port. Resolves with the function that stops it. */
export async function startNginx(host: string, port: number, locations: string): Promise<() => Promise<void>> {
  const dir = mkdtempSync(join(tmpdir(), 'lattice-nginx-'));
  const { files } = await ownCertificate(dir, [host]);
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`);
  const tls = `listen 127.0.0.1:${port} ssl; ssl_certificate ${files.certFile}; ssl_certificate_key ${files.keyFile};`;
  const http = `access_log off; ${temporary.join(' ')} server { ${tls} ${locations} }`;
  writeFileSync(join(dir, 'conf'), `daemon off; master_process off; pid pid; events {} http { ${http} }`);
  const child = spawn('nginx', ['-p', dir, '-c', 'conf', '-e', 'stderr'], {
    env: { PATH: PEER_PATH },
    stdio: 'inherit',
  });
  const exited = once(child, 'exit');
  await eventually(async () => void (await once(connect(port, '127.0.0.1').end(), 'connect')));
  return async () => {
    child.kill('SIGKILL');
    await exited;
    rmSync(dir, { recursive: true, force: true });
  };
}
