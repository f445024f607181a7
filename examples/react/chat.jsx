import { StrictMode, useEffect, useMemo, useRef, useState, useSyncExternalStore } from 'react';
import { createRoot } from 'react-dom/client';
import { install } from 'wkim-client';
import * as sdk from 'wukongimjssdk';

/** @import { Chat, TimelineMessage } from 'wkim-client' */

const CLIENT_API = 'http://127.0.0.1:5400';

/** @param {{ chat: Chat, message: TimelineMessage, onSeen: (seq: number) => void }} props */
function Message({ chat, message, onSeen }) {
  const { fromUID, messageSeq, status, streamText, content, remoteExtra } = message;
  const item = useRef(null);
  useEffect(() => {
    const observer = new IntersectionObserver((changes) => changes.pop().isIntersecting && onSeen(messageSeq));
    observer.observe(item.current);
    return () => observer.disconnect();
  }, [onSeen, messageSeq]);
  return (
    <li ref={item}>
      <b>{fromUID}:</b> {remoteExtra.revoke ? <i>recalled</i> : streamText || content.conversationDigest}
      {status === sdk.MessageStatus.Wait && ' …'}
      {status === sdk.MessageStatus.Fail && <button onClick={() => chat.resend(message)}>Send again</button>}
    </li>
  );
}

/** @param {{ chat: Chat, peer: string }} props */
function Thread({ chat, peer }) {
  const timeline = useMemo(() => chat.timeline(new sdk.Channel(peer, sdk.ChannelTypePerson)), [chat, peer]);
  const { messages, hasOlder, hasNewer, error } = useSyncExternalStore(timeline.subscribe, timeline.getSnapshot);
  function send(form) {
    chat.im.chatManager.send(new sdk.MessageText(form.get('text')), timeline.channel);
    timeline.jump('newest');
  }
  return (
    <>
      {hasOlder && <button onClick={timeline.older}>Older</button>}
      <ul>{messages.map((m) => <Message key={m.key} chat={chat} message={m} onSeen={timeline.seen} />)}</ul>
      {hasNewer && <button onClick={timeline.newer}>Newer</button>}
      {error && <p role="alert">{error.message}</p>}
      <form action={send}><input name="text" aria-label="Message" required /> <button>Send</button></form>
    </>
  );
}

/** @param {{ uid: string, token: string, peer: string }} props */
function Session({ uid, token, peer }) {
  const [chat, setChat] = useState(null);
  const [state, setState] = useState('connecting');
  useEffect(() => {
    const installed = install(sdk, { url: CLIENT_API, uid, token, store: sessionStorage });
    installed.on('connection', (link) => setState(link.state));
    setChat(installed);
    return () => installed.close();
  }, [uid, token]);
  return <><h2>{uid} to {peer}: {state}</h2>{chat && <Thread chat={chat} peer={peer} />}</>;
}

function App() {
  const [account, setAccount] = useState(null);
  return (
    <>
      <form action={(form) => setAccount(Object.fromEntries(form))}>
        {['uid', 'token', 'peer'].map((name) => <input key={name} name={name} placeholder={name} aria-label={name} required />)}
        <button>Sign in</button>
      </form>
      {account && <Session key={account.uid} {...account} />}
    </>
  );
}

createRoot(document.getElementById('root')).render(<StrictMode><App /></StrictMode>);
