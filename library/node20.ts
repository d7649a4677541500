import { createRequire } from 'node:module';

/* What Node.js 20 lacks. The build puts these in place of the globals in the library's bundle, so that it need not patch them. */

export function withResolvers<T>(): PromiseWithResolvers<T> {
  const resolvers = {} as PromiseWithResolvers<T>;
  resolvers.promise = new Promise((resolve, reject) => Object.assign(resolvers, { resolve, reject }));
  return resolvers;
}

export const getBuiltinModule = createRequire(process.execPath);
