//! The bytes of a PNG file, and the reasons that a chart does not become a picture.

/// The reason that a chart has not become a picture.
#[derive(Debug, thiserror::Error)]
pub enum DrawError {
    /// Plotters could not draw it.
    #[error("{0}")]
    Draw(Box<dyn std::error::Error>),
    /// Its pixels could not be encoded.
    #[error(transparent)]
    Encode(#[from] png::EncodingError),
    /// Its file could not be written.
    #[error(transparent)]
    Write(#[from] std::io::Error),
}

/// Encodes rows of pixels, which have three bytes each.
pub(super) fn encode_png(pixels: &[u8], width: u32, height: u32) -> Result<Vec<u8>, png::EncodingError> {
    let mut bytes = Vec::new();
    let mut encoder = png::Encoder::new(&mut bytes, width, height);
    encoder.set_color(png::ColorType::Rgb);
    encoder.set_compression(png::Compression::Fast);
    encoder.set_filter(png::Filter::Adaptive);
    let mut writer = encoder.write_header()?;
    writer.write_image_data(pixels)?;
    writer.finish()?;
    Ok(bytes)
}
