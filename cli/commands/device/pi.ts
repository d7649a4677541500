import { resolve } from 'node:path';
import { printResult } from '../../../core/base/command/output.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { PI } from '../../../core/operations/pi.ts';
import { reservationAdvice } from '../../../core/operations/settings.text.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import type { MeshOptions } from '../../clients/site.ts';
import { newName } from './labels.ts';

export async function addPi(given: string, options: MeshOptions & { sensors?: string }): Promise<number> {
  const sensors = options.sensors?.split(',').map((each) => each.trim());
  const endpoints = loadEndpoints(resolve(options.data));
  const device = await newName(options, given, undefined, () =>
    callGateways(endpoints, PI.sensors, { query: { check: sensors?.join() } }),
  );
  assertName(device);
  const added = await callGateways(endpoints, PI.line, { params: { site: endpoints.site, device }, body: { sensors } });
  const lines = [
    added.isNew ? `Added the device ${device}.` : `${device} exists. Its password works until this line is used.`,
    `Paste this on the Pi. It works once, within an hour:\n\n${added.line}\n`,
    added.isLoopback
      ? 'Only this machine can reach the site. Restart it with --listen 0.0.0.0, and run this command again.'
      : `Then see its readings with \`lattice device show ${device}\`.`,
    ...(endpoints.dhcp ? [reservationAdvice(endpoints.dhcp)] : []),
  ];
  return printResult(options.json, added, lines.join('\n'));
}
