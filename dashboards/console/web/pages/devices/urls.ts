/** Not `/devices/new`, which is the page of a device named `new`. */
export const ADD_DEVICE_URL = '/devices/-/new';
export const HEALTH_URL = '/devices/-/health';
export const IMPORT_URL = '/devices/-/import';
