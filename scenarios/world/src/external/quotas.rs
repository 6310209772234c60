//! AlterClientQuotas (KIP-546) on the connections of our admin client.
//!
//! `RequestBody` is released and cannot gain this API. So on the kernel a quota is an IncrementalAlterConfigs for a client, as it is
//! for `kafka-configs`. Whatever frames the admin's messages for real brokers translates it with these two functions.

use bytes::{Buf, BufMut};
use tribunal_protocol::messages::RequestHeader;
use tribunal_protocol::messages::incremental_alter_configs_response::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsResponse,
};
use tribunal_protocol::{Bytes, BytesMut, RequestBody, ResponseBody, Str};

/// The resource type of a `client.id`. Kafka's own types are not negative.
pub(crate) const CLIENT: i8 = -49;
const API_KEY: i16 = 49;

/// The frame of a request in version 0, with its length. `None` unless it alters quotas.
pub fn encode_request(correlation_id: i32, client_id: Option<&Str>, body: &RequestBody) -> Option<Bytes> {
    let RequestBody::IncrementalAlterConfigs(request) = body else { return None };
    let client = request.resources.first().filter(|resource| resource.resource_type == CLIENT)?;
    let header = RequestHeader {
        request_api_key: API_KEY,
        request_api_version: 0,
        correlation_id,
        client_id: client_id.cloned(),
    };
    let out = &mut BytesMut::new();
    header.encode(1, out).ok()?;
    // One entry, whose entity has one part.
    out.put_i32(1);
    out.put_i32(1);
    put_string(out, "client-id");
    put_string(out, &client.resource_name);
    out.put_i32(client.configs.len() as i32);
    for quota in &client.configs {
        put_string(out, &quota.name);
        out.put_f64(quota.value.as_deref().map_or(Ok(0.0), str::parse).ok()?);
        out.put_u8(quota.value.is_none().into());
    }
    out.put_u8(request.validate_only.into());
    Some([&(out.len() as u32).to_be_bytes(), &out[..]].concat().into())
}

/// The response to such a request, from its frame without the length.
pub fn decode_response(frame: &[u8]) -> Option<ResponseBody> {
    // The correlation id, the throttle time and the number of entries come first.
    let mut entry = frame.get(12..)?;
    let error_code = entry.try_get_i16().ok()?;
    let error_message = match usize::try_from(entry.try_get_i16().ok()?) {
        Ok(length) => Some(Str::from(&*String::from_utf8_lossy(entry.get(..length)?))),
        Err(_) => None,
    };
    let responses =
        vec![AlterConfigsResourceResponse { error_code, error_message, resource_type: CLIENT, ..Default::default() }];
    Some(IncrementalAlterConfigsResponse { responses, ..Default::default() }.into())
}

fn put_string(out: &mut BytesMut, text: &str) {
    out.put_i16(text.len() as i16);
    out.put_slice(text.as_bytes());
}
