//! Reads and writes of a connection that never wait, with or without TLS.

use std::io::{self, BufRead, IoSlice, Read, Write};

use bytes::BytesMut;
use tokio::net::TcpStream;
use tribunal_security::{Stream, TlsSession};

/// An established connection. Its methods count bytes of plaintext.
pub(crate) struct Socket {
    pub(crate) tcp: TcpStream,
    tls: Option<Box<TlsSession>>,
}

impl From<Stream> for Socket {
    fn from(stream: Stream) -> Socket {
        let (tcp, tls) = stream.into_parts();
        Socket { tcp, tls }
    }
}

impl Socket {
    /// Appends what has arrived, up to about the capacity of `into`. 0 means that the peer has closed.
    pub(crate) fn try_read(&mut self, into: &mut BytesMut) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else { return self.tcp.try_read_buf(into) };
        let (before, enough) = (into.len(), into.capacity());
        // Not every record has plaintext, so the number of reads is limited too.
        for _ in 0..256 {
            match tls.read_tls(&mut NonBlocking(&self.tcp)) {
                Ok(1..) => decrypt(tls, into)?,
                ended if into.len() == before => return ended,
                _ => break,
            }
            if into.len() >= enough {
                break;
            }
        }
        Some(into.len() - before).filter(|read| *read > 0).ok_or(io::ErrorKind::WouldBlock.into())
    }

    /// Appends what arrived together with the end of the handshake.
    pub(crate) fn take_buffered(&mut self, into: &mut BytesMut) -> io::Result<()> {
        self.tls.as_mut().map_or(Ok(()), |tls| decrypt(tls, into))
    }

    /// Accepts some of the bytes. [`Socket::flush`] must follow.
    pub(crate) fn try_write(&mut self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        if !self.flush()? {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        match &mut self.tls {
            None => self.tcp.try_write_vectored(pieces),
            Some(tls) => tls.writer().write_vectored(pieces),
        }
    }

    /// Writes buffered TLS records. Returns whether none is left.
    pub(crate) fn flush(&mut self) -> io::Result<bool> {
        while let Some(tls) = self.tls.as_mut().filter(|tls| tls.wants_write()) {
            match tls.write_tls(&mut NonBlocking(&self.tcp)) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Tells a TLS peer that the end of the connection is intended, if that needs no waiting.
    pub(crate) fn notify_close(&mut self) {
        self.tls.iter_mut().for_each(|tls| tls.send_close_notify());
        let _ = self.flush();
    }
}

/// Takes all plaintext out of the session, because the socket's readiness does not show what stays there.
fn decrypt(tls: &mut TlsSession, into: &mut BytesMut) -> io::Result<()> {
    tls.process_new_packets().map_err(io::Error::other)?;
    let mut reader = tls.reader();
    while let Ok(chunk @ [_, ..]) = reader.fill_buf() {
        let length = chunk.len();
        into.extend_from_slice(chunk);
        reader.consume(length);
    }
    Ok(())
}

struct NonBlocking<'a>(&'a TcpStream);

impl Read for NonBlocking<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(into)
    }
}

impl Write for NonBlocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(pieces)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
