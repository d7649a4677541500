export { certificateError } from './certificate-error.ts';
export { deviceOfCertificate } from './device-certificate.ts';
export { type DeviceTls, readDeviceTls, type TlsFiles } from './files.ts';
export { downloadTlsOptions, tlsOptions } from './options.ts';
export { isSignedByAny, siteCasIn } from './site-ca.ts';
export { isTlsUrl, portOf, tlsUrlOf } from './urls.ts';
