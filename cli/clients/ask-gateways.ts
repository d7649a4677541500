import { errnoOf, LatticeError } from '../../core/errors/index.ts';
import { answerOf, gatewayRequest, lost } from '../../core/gateway-client/index.ts';
import type { Endpoints } from '../../core/local-mesh/index.ts';

/** More than a roll-out takes at most, with all that it waits for. */
const TIMEOUT_MS = 30_000;
const NOT_CONNECTED = ['ECONNREFUSED', 'ENOTFOUND', 'UND_ERR_CONNECT_TIMEOUT'];

/**
 * Asks the first gateway that answers, and for a change, by POST with a body, the first that takes the connection. Undefined for what is not
 * there. Throws UNREACHABLE and what the gateway says.
 */
export async function askGateways(
  endpoints: Pick<Endpoints, 'username' | 'password'> & { gateways: readonly { http: string }[] },
  path: string,
  body?: object,
  method?: 'DELETE',
): Promise<unknown> {
  const isChange = body !== undefined;
  let fault: unknown;
  for (const { http } of endpoints.gateways) {
    const url = `${http}${path}`;
    try {
      const response = await gatewayRequest(url, {
        account: endpoints,
        body,
        timeoutMs: TIMEOUT_MS,
        ...(method && { method }),
      });
      return await answerOf(response, isChange);
    } catch (error) {
      if (error instanceof LatticeError) {
        // What one cannot tell another may; a change is not asked for twice.
        if (isChange || error.code !== 'UNREACHABLE') throw error;
        fault = error;
      } else {
        // Nothing has been asked yet; after any other failure the change may have been made.
        const { cause } = error as { cause?: NodeJS.ErrnoException };
        const isRefused = NOT_CONNECTED.includes(errnoOf(cause) ?? '') || cause?.syscall === 'connect';
        if (isChange && !isRefused) throw lost(url, isChange, error);
        fault = isRefused ? (fault ?? error) : lost(url, isChange, error);
      }
    }
  }
  if (fault instanceof LatticeError) throw fault;
  throw new LatticeError('UNREACHABLE', 'No gateway responded.', { cause: fault });
}
