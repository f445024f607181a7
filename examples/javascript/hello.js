const { WKIM, WKIMChannelType, WKIMEvent } = require('easyjssdk');

const im = WKIM.init('ws://127.0.0.1:5200', { uid: 'ben', token: 'banana' });
im.on(WKIMEvent.Message, (m) => console.log(`${m.fromUid}: ${m.payload.content}`));
im.connect().then(async () => {
  await im.send('anna', WKIMChannelType.Person, { type: 1, content: 'Hello Anna' });
  console.log('connected');
});
