/** The thread of `checkTrailerInWorker`. A failure to read ends it with that error. */
import { parentPort, workerData } from 'node:worker_threads';
import { nodeDisk } from '../file-system/node-disk.ts';
import { checkTrailer } from './snapshot-file.ts';

parentPort?.postMessage(await checkTrailer(nodeDisk, workerData as string), []);
