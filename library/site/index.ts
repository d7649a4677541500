import { readDeviceTls } from '../../core/device/tls/index.ts';
import { urlForLogin } from '../../core/net/http/plaintext.ts';
import { tlsUrl } from '../../core/net/index.ts';
import type { HistoryOptions } from '../api.d.ts';
import { fetchWith } from '../http.ts';
import { openWith, type Site } from './site.ts';

export function openSite(login: HistoryOptions): Promise<Site> {
  const { apiUrl, apiUrls = [], username = '', password = '', ca, caFile } = login;
  const tls = readDeviceTls({ caFile }, { ca });
  const given = [...(apiUrl === undefined ? [] : [apiUrl]), ...apiUrls];
  const urls = given.map((url) => (tls.ca === undefined ? urlForLogin(url, login) : tlsUrl(url)));
  return openWith({
    username,
    password,
    gateways: [...new Set(urls)].map((http) => ({ http })),
    fetch: fetchWith(tls),
  });
}
