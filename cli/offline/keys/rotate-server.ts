import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { keyPinOf } from '../../../core/net/links/index.ts';
import { generateKeys, generateRsaKey } from '../../../core/net/tls/index.ts';
import { updateKeys } from '../../../core/site/local-mesh/index.ts';
import { confirm } from '../../clients/edits.ts';
import { auditedOrDeferred } from '../audit-log.ts';

const WARNING = `Warning: a device that pins the server's key, such as Tasmota with SetOption132 1, cannot reconnect until it has the new one.
Unused lines for adding a Pi stop working.
`;

type Options = { data: string; json: boolean; yes: boolean };

export async function rotateServerKey(options: Options): Promise<number> {
  io().stderr.write(WARNING);
  await confirm("Replace the server's key?", options.yes);
  const [pem, rsaPem] = [generateKeys().privateKey, generateRsaKey()];
  const keyPin = keyPinOf(pem);
  await auditedOrDeferred(options.data, { act: 'key.rotate-server', details: { keyPin } }, () =>
    updateKeys(resolve(options.data), (keys) => ({
      ...keys,
      serverKey: { pem, rsaPem, generation: (keys.serverKey?.generation ?? 0) + 1 },
    })),
  );
  const text = `The server's key is now sha256//${keyPin}. Running nodes use it within seconds, and others once they are back.`;
  return printResult(options.json, { keyPin }, text);
}
