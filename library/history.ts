import { checkVersion, gatewayRequest, readResponse, tryGateways } from '../core/clients/gateway-client/index.ts';
import { EXPORT } from '../core/operations/export.ts';
import { accountOf } from './http.ts';
import { API_LOGIN, checkKeys } from './options.ts';
import { HISTORY_QUERY, type OpenExport, type ReadHistory, readHistory as readWith } from './site/history.ts';
import type { ApiLogin, History } from './types.ts';

/** Like a site's `history`, in one request with a user's login. Also rejects with CONFIG_INVALID, AUTH_FAILED, CERTIFICATE_INVALID or UNREACHABLE. */
export const history = ((options: ApiLogin) => readHistory(options)) as ReadHistory<ApiLogin>;

export async function readHistory(options: ApiLogin, valuesMax?: number): Promise<History<unknown>> {
  checkKeys(options, { ...API_LOGIN, ...HISTORY_QUERY });
  const open: OpenExport = (body, signal) => {
    const account = accountOf(options);
    return tryGateways(account.gateways, true, async ({ http }) => {
      const response = await gatewayRequest(http + EXPORT.readings.path, {
        account,
        fetch: account.fetch,
        body,
        signal,
      });
      checkVersion(response);
      return response.ok ? response : readResponse(response).then(() => undefined);
    });
  };
  return readWith(open, Object.fromEntries(Object.entries(options).filter(([key]) => key in HISTORY_QUERY)), valuesMax);
}
