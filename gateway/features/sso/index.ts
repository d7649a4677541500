export { admit, readmit, reconcile } from './people.ts';

/** Loads `openid-client`, which a site without single sign-on never does. */
export const discover: typeof import('./provider.ts').discover = async (provider) =>
  (await import('./provider.ts')).discover(provider);
