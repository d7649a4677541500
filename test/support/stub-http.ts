import http from 'node:http';
import https from 'node:https';
import { Readable } from 'node:stream';

export interface StubbedRequest {
  url: URL;
  headers: Record<string, string>;
  body: string;
}

/**
 * Answers this process's node:http requests with the status that `respond` returns, without sockets, so that virtual time stays exact.
 * Returns the function that ends this.
 */
export function stubHttp(respond: (request: StubbedRequest) => number): () => void {
  const originals = [http.request, https.request];
  const request = (
    url: string | URL,
    { headers }: Pick<StubbedRequest, 'headers'>,
    onResponse: (response: object) => void,
  ) => ({
    on() {
      return this;
    },
    setHeader() {},
    end(body = '') {
      const statusCode = respond({ url: new URL(url), headers, body: String(body) });
      onResponse(Object.assign(Readable.from([]), { statusCode, headers: {} }));
    },
  });
  for (const module of [http, https]) Object.assign(module, { request });
  return () => {
    [http.request, https.request] = originals;
  };
}
