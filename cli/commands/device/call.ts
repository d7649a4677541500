import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { printResult } from '../../../core/base/command/output.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { LatticeError, otherSiteAdvice } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { callDevice } from '../../../core/device/calls/index.ts';
import { isObject, type Json } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { ownName } from '../../clients/device-names.ts';
import { type ConnectionOptions, connectClient, connectionLost, subscribe } from '../../clients/mqtt.ts';

export interface DeviceCallOptions extends ConnectionOptions {
  device: string;
  method: string;
  /** JSON. */
  params?: string | undefined;
  /** Default: the data folder's site. */
  site?: string | undefined;
  /** Idempotency key of an earlier call to retry. Default: random. */
  id?: string | undefined;
  timeoutS: number;
  json: boolean;
}

/**
 * Calls a method on a device and prints the result. Throws USAGE, UNREACHABLE, AUTH_FAILED, PUBLISH_REFUSED and DeviceCaller's
 * errors.
 */
export async function deviceCall(options: DeviceCallOptions): Promise<number> {
  const { device, method, json, timeoutS, id = randomUUID() } = options;
  const params = paramsIn(options.params);
  const site = options.site ?? loadEndpoints(resolve(options.data)).site;
  const own = await ownName(options, device);
  const client = await connectClient(options);
  try {
    let isAsked = false;
    const lost = connectionLost(client).catch((cause: unknown) => {
      // A close during the publish means a refusal: MQTT 3.1.1 gives a broker no other way to refuse one.
      if (!isAsked) throw cause;
      throw new LatticeError('PUBLISH_REFUSED', 'The broker closed the connection before acknowledging the call.');
    });
    lost.catch(() => {});
    const called = callDevice(
      {
        clock: systemClock,
        listen: (topics, hear) => subscribe(client.on('message', hear), topics, 1),
        publish: async (topic, payload) => {
          isAsked = true;
          await client.publishAsync(topic, payload, { qos: 1 });
          isAsked = false;
        },
      },
      { site, device: own, id, method, params, timeoutMs: timeoutS * 1_000 },
    );
    const result = await Promise.race([called, lost]);
    return printResult(json, { device, id, result }, () => textOf(result));
  } catch (error) {
    if (!(error instanceof LatticeError) || !error.code.startsWith('DEVICE_')) throw error;
    const advice =
      options.site !== undefined && ['DEVICE_UNKNOWN', 'DEVICE_CALL_LATE'].includes(error.code)
        ? ` Calls may not reach another site. ${otherSiteAdvice(site, `\`lattice device call ${device} ${shellQuote(method)}\``)}`
        : '';
    throw new LatticeError(error.code, `${device}, call ${id}: ${error.message}${advice}`, { cause: error });
  } finally {
    await client.endAsync(true);
  }
}

function paramsIn(text = '{}'): Record<string, unknown> {
  try {
    const json = JSON.parse(text) as Json;
    if (isObject(json)) return json;
  } catch {}
  throw new LatticeError('USAGE', `Arguments must be a JSON object such as '{"lines":20}', not ${text}.`);
}

function textOf(result: unknown): string {
  if (typeof result === 'string') return result;
  if (Array.isArray(result) && result.every((line) => typeof line === 'string')) return result.join('\n');
  return JSON.stringify(result, null, 2);
}
