import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { resolve } from 'node:path';
import { io } from '../../../core/command/io.ts';
import { printResult } from '../../../core/command/output.ts';
import { readSecrets, updateKeys } from '../../../core/local-mesh/index.ts';
import { keyPinOf } from '../../../core/net/links/index.ts';
import { generateKeys } from '../../../core/tls/index.ts';
import { auditedOrDeferred } from '../../clients/audit-log.ts';
import { confirm } from '../../clients/edits.ts';

const WARNING = `Warning: a device that pins the server's key, such as Tasmota with SetOption132 1, cannot reconnect until it has the new one.
Unused lines for adding a Pi stop working.
`;

type Options = { data: string; json: boolean; yes: boolean; type?: string | undefined };

export async function rotateServerKey(options: Options): Promise<number> {
  io().stderr.write(WARNING);
  await confirm("Replace the server's key?", options.yes);
  const present = readSecrets(resolve(options.data))?.serverKey;
  const type = options.type ?? (present && createPrivateKey(present.pem).asymmetricKeyType);
  const pem = type === 'rsa' ? generateRsaKey() : generateKeys().privateKey;
  const keyPin = keyPinOf(pem);
  await auditedOrDeferred(options.data, { act: 'key.rotate-server', details: { keyPin } }, () =>
    updateKeys(resolve(options.data), (keys) => ({
      ...keys,
      serverKey: { pem, generation: (keys.serverKey?.generation ?? 0) + 1 },
    })),
  );
  const text = `The server's key is now sha256//${keyPin}. Running nodes use it within seconds, and others once they are back.
Make a new backup, because an older one brings the old key back.`;
  return printResult(options.json, { keyPin }, text);
}

function generateRsaKey(): string {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  return String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
}
