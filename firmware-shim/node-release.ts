/** The Node.js that the Debian packages include and that Pis are given. */
export const NODE_VERSION = 'v26.15.1';
/** The SHA-256 of each Linux .tar.gz, from Node's signed list: https://nodejs.org/dist/v26.15.1/SHASUMS256.txt.asc */
export const NODE_SHA256 = {
  arm64: '445cbe20f8dd106dabd470c81bcb0f7758684dac81dc2b68dffcb8af6de927b5',
  x64: '1866b4e5a0116e006cdffd40c32980429760613406df18fa5e8900efd0a662cd',
};
/** The oldest major version that runs the shim. */
export const NODE_MAJOR = 26;
