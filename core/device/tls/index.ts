export { certificateError } from './certificate-error.ts';
export { deviceOfCertificate } from './device-certificate.ts';
export { type DeviceTls, readDeviceTls } from './files.ts';
export { downloadTlsOptions, tlsOptions } from './options.ts';
export { isSignedByAny, siteCasIn } from './site-ca.ts';
