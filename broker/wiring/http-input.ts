import type { HttpInput, UploadsOptions } from '../http-input/index.ts';
import type { HttpClient } from '../mqtt/server/index.ts';

/** Serves HTTP once any device has had an upload URL, and loads the code for it with the first request. */
export function lazyHttpInput(options: UploadsOptions): () => ((client: HttpClient) => void) | undefined {
  const { directory } = options.authenticator;
  let isUsed = [...directory.records.values()].some(({ httpKind }) => httpKind !== undefined);
  directory.onChange((name) => {
    isUsed ||= directory.records.get(name)?.httpKind !== undefined;
  });
  let loading: Promise<HttpInput> | undefined;
  const serve = (client: HttpClient): void => {
    loading ??= import('../http-input/index.ts').then(({ HttpInput }) => new HttpInput(options));
    loading.then(
      (input) => input.serve(client),
      (error: unknown) => {
        options.log.error({ error }, 'cannot load the HTTP input; restart the node');
        client.read.socket.destroy();
      },
    );
  };
  return () => (isUsed ? serve : undefined);
}
